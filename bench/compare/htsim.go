package main

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/rocemu/rocemu/clock"
)

// htsimArgs selects PFC and one ECMP path per flow, for at most one virtual second. The
// queues are long because htsim prints a line whenever a lossless queue is overfull.
const htsimArgs = "-topo fabric.topo -tm flows.cm -nodes %d -linkspeed %d -mtu %d " +
	"-strat ecmp_host -paths 1 -queue_type lossless_input -q 100000 -end 1000000"

func translateForHtsim(w *workload) (*experiment, error) {
	var matrix strings.Builder
	fmt.Fprintf(&matrix, "Nodes %d\nConnections %d\n", w.hosts, len(w.flows))
	for i, f := range w.flows {
		if f.Start != 0 {
			return nil, errors.New("its versions disagree about start times other than 0")
		}
		fmt.Fprintf(&matrix, "%d->%d id %d start 0 size %d\n", f.From-1, f.To-1, i+1, f.Size)
	}
	return &experiment{
		files: map[string]string{"fabric.topo": formatFatTree(w), "flows.cm": matrix.String()},
		args:  strings.Fields(fmt.Sprintf(htsimArgs, w.hosts, 1000*w.server.gbps, w.payload)),
		check: func(_ string, output []byte) error {
			// htsim derives the spines from the oversubscription, which must be an integer.
			if !bytes.Contains(output, fmt.Appendf(nil, "Agg switches per pod: %d\n", w.spines)) {
				return fmt.Errorf("it did not report a fabric with %d spines; see bench/README.md", w.spines)
			}
			return w.checkFinished(bytes.Count(output, []byte(" finished at ")))
		},
	}, nil
}

func formatFatTree(w *workload) string {
	formatTier := func(n, ports int, down link) string {
		return fmt.Sprintf("\nTier %d\nDownlink_speed_Gbps %d\nDownlink_Latency_ns %d\nSwitch_Latency_ns 0\nRadix_Down %d\n",
			n, down.gbps, max(int64(down.delay/clock.Nanosecond), 1), ports)
	}
	rack := w.hosts / w.leaves
	return fmt.Sprintf("Nodes %d\nTiers 2\nPodsize %[1]d\n", w.hosts) +
		formatTier(0, rack, w.server) +
		fmt.Sprintf("Radix_Up %d\nOversubscribed %d\n", w.spines, max(rack*w.server.gbps/(w.spines*w.uplink.gbps), 1)) +
		formatTier(1, w.leaves, w.uplink)
}
