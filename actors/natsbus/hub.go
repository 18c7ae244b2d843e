package natsbus

import (
	"context"
	"fmt"
	"time"

	"github.com/rocemu/rocemu/actors"
	"github.com/rocemu/rocemu/clock"
)

// hub is the process that merges summaries if Config.Hub is set.
const hub = 0

// MinProcsForHub is the number of processes from which Config.Hub is faster. A hub adds a hop
// but avoids a quadratic number of messages.
const MinProcsForHub = 5

// exchangeViaHub implements Exchange with a hub. Each process sends the hub its summary
// and the set of processes for which it has frames. The hub responds with the
// merged summary and the set of processes to expect frames from. The frames
// themselves travel directly.
func (c *Carrier) exchangeViaHub(ctx context.Context, e *actors.Engine, n uint64, mine actors.Summary) (actors.Summary, error) {
	c.groupFrames(e)
	var err error
	t0 := time.Now()
	if c.cfg.Self == hub {
		mine, err = c.exchangeAsHub(ctx, e, n, mine)
	} else {
		mine, err = c.exchangeAsSpoke(ctx, e, n, mine)
	}
	c.stats.wait.Add(int64(time.Since(t0)))
	c.stats.windows.Add(1)
	return mine, err
}

// sendDirect sends a batch to each process, except the hub, for which there are
// frames, and adds that process to mask.
func (c *Carrier) sendDirect(e *actors.Engine, n uint64, mask []uint64) error {
	for dst := range c.peers {
		if dst == c.cfg.Self || dst == hub {
			continue
		}
		if len(c.outgoing[dst]) == 0 {
			if err := c.retainBatch(dst, n, nil, Hash{}); err != nil {
				return err
			}
			continue
		}
		mask[dst>>6] |= 1 << (dst & 63)
		if err := c.sendBatch(dst, n, &Content{Now: e.Now(), Summary: emptySummary, Remotes: c.outgoing[dst]}); err != nil {
			return err
		}
	}
	return nil
}

// emptySummary is the identity of Summary.Merge.
var emptySummary = actors.Summary{Next: clock.Never, NextWork: clock.Never, NextFault: clock.Never, Stop: clock.Never}

func (c *Carrier) newMask() []uint64 { return make([]uint64, (c.cfg.Procs+63)/64) }

// exchangeAsSpoke performs the exchange in a process other than the hub.
func (c *Carrier) exchangeAsSpoke(ctx context.Context, e *actors.Engine, n uint64, mine actors.Summary) (actors.Summary, error) {
	mask := c.newMask()
	if err := c.sendDirect(e, n, mask); err != nil {
		return mine, err
	}
	if err := c.sendBatch(hub, n, &Content{Now: e.Now(), Summary: mine, Remotes: c.outgoing[hub], Mask: mask}); err != nil {
		return mine, err
	}
	a, err := c.awaitBatch(ctx, hub, n)
	if err != nil {
		return mine, err
	}
	x, err := c.deliverBatch(e, hub, n, a)
	if err != nil {
		return mine, err
	}
	if len(x.Mask) != len(mask) {
		return mine, fmt.Errorf("natsbus: batch %d from the hub has %d mask words", n, len(x.Mask))
	}
	for src := range c.peers {
		if src == hub || src == c.cfg.Self {
			continue
		}
		if x.Mask[src>>6]>>(src&63)&1 == 0 {
			c.markDelivered(src, n, Hash{})
			continue
		}
		a, err := c.awaitBatch(ctx, src, n)
		if err != nil {
			return mine, err
		}
		if _, err := c.deliverBatch(e, src, n, a); err != nil {
			return mine, err
		}
	}
	return x.Summary, nil
}

// exchangeAsHub performs the exchange in the hub.
func (c *Carrier) exchangeAsHub(ctx context.Context, e *actors.Engine, n uint64, sum actors.Summary) (actors.Summary, error) {
	masks := make([][]uint64, c.cfg.Procs) // senders by receiver
	for i := range masks {
		masks[i] = c.newMask()
	}
	for src := range c.peers {
		if src == hub {
			continue
		}
		a, err := c.awaitBatch(ctx, src, n)
		if err != nil {
			return sum, err
		}
		x, err := c.deliverBatch(e, src, n, a)
		if err != nil {
			return sum, err
		}
		if len(x.Mask) != len(masks[src]) {
			return sum, fmt.Errorf("natsbus: batch %d of process %d has %d mask words", n, src, len(x.Mask))
		}
		sum.Merge(x.Summary)
		for dst := range c.peers {
			if x.Mask[dst>>6]>>(dst&63)&1 != 0 {
				masks[dst][src>>6] |= 1 << (src & 63)
			}
		}
	}
	// The hub's own frames travel with its response.
	for dst := range c.peers {
		if dst == hub {
			continue
		}
		if err := c.sendBatch(dst, n, &Content{Now: e.Now(), Summary: sum, Remotes: c.outgoing[dst], Mask: masks[dst]}); err != nil {
			return sum, err
		}
	}
	return sum, nil
}
