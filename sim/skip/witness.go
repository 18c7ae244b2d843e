package skip

import (
	"slices"

	"github.com/rocemu/rocemu/actors"
	"github.com/rocemu/rocemu/clock"
	"github.com/rocemu/rocemu/nodes/wire"
)

// A witness watches one direction of one cable. If the fabric has a period, it is a
// multiple of the period of these frames.
type witness struct {
	device  int32        // the requester at one end
	cable   actors.Cable // the receiving end
	tap     *actors.Tap
	frames  []sighting
	latest  clock.Time // arrival of the last of frames
	borders []int32    // scratch space for findPeriod
}

// A sighting holds the properties of a frame that recur in every period.
type sighting struct {
	gap     clock.Duration // since the previous frame
	headers uint64         // a hash
}

const (
	maxSightings = 1 << 17
	minRun       = 16 // the fewest sightings that count as a repetition
)

// attachTap starts to watch the frames that are sent from now on.
func (w *witness) attachTap(e *actors.Engine) {
	w.close()
	w.tap = e.TapTo(w.cable.Peer, int(w.cable.PeerPort))
	w.tap.StartBuffering()
	w.tap.Read(func(*wire.Frame) {})
}

func (w *witness) close() {
	if w.tap != nil {
		w.tap.Close()
		w.tap = nil
	}
}

// readFrames stores the frames sent since the last call and returns their number.
func (w *witness) readFrames() (n int64) {
	if len(w.frames) > maxSightings {
		w.frames = slices.Delete(w.frames, 0, len(w.frames)-maxSightings*3/4)
	}
	w.tap.Read(func(f *wire.Frame) {
		headers := addToHash(f.OpAndQPN()|uint64(f.Len)<<8|uint64(f.Flags()), int64(f.Src^f.Dst)<<16)
		w.frames, w.latest = append(w.frames, sighting{f.At.Sub(w.latest), headers}), f.At
		n++
	})
	return n
}

// repeatFrames adds the frames of n skipped periods, so that findPeriod can discover a
// longer period that contains skips. It forgets all frames if they are too many.
func (w *witness) repeatFrames(length clock.Duration, n int64) {
	w.latest = w.latest.Add(clock.Duration(n) * length)
	first := len(w.frames)
	for ; first > 0 && length > 0; first-- {
		length -= w.frames[first-1].gap
	}
	pattern := w.frames[first:]
	if length != 0 || n > maxSightings/4/int64(len(pattern)) {
		w.frames = w.frames[:0]
		return
	}
	for range n {
		w.frames = append(w.frames, pattern...)
	}
}

// findPeriod returns the period of the longest run of recent frames that repeats at
// least once, or 0. It applies the failure function of Knuth, Morris and Pratt to the
// frames in reverse order.
func (w *witness) findPeriod() (length clock.Duration) {
	last, frames := len(w.frames)-1, 0
	w.borders = append(w.borders[:0], 0)
	for i, border := 1, 0; i <= last; i++ {
		for border > 0 && w.frames[last-i] != w.frames[last-border] {
			border = int(w.borders[border-1])
		}
		if w.frames[last-i] == w.frames[last-border] {
			border++
		}
		w.borders = append(w.borders, int32(border))
		if run := i + 1; run >= minRun && 2*border >= run {
			frames = run - border
		}
	}
	for _, f := range w.frames[len(w.frames)-frames:] {
		length += f.gap
	}
	return max(length, 0)
}
