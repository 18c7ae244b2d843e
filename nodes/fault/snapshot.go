package fault

import (
	"github.com/rocemu/rocemu/actors/snap"
	"github.com/rocemu/rocemu/clock"
)

// Snapshot writes the mutable state. The faults themselves are not included;
// they come from the plan and the ledger.
func (d *Device) Snapshot(w *snap.Writer) {
	w.Time(d.next)
	w.Len(len(d.faults))
	for _, st := range d.faults {
		st.snapshot(w)
	}
	w.Len(len(d.ports))
	for i := range d.ports {
		d.ports[i].snapshot(w)
	}
	w.Len(len(d.held.frames))
	for i := range d.held.frames {
		h := &d.held.frames[i]
		w.Time(h.due)
		w.U16(uint16(h.port))
		w.Frame(&h.frame)
	}
}

func (st *faultState) snapshot(w *snap.Writer) {
	if st.stage == active && st.match.numbered {
		w.Guard(snap.Idle, 1, 0) // the fault may be waiting for a frame of a later period
	}
	w.U32(uint32(st.Index))
	w.Time(st.Until)
	w.U8(uint8(st.stage))
	for _, b := range []bool{st.exhausted, st.down, st.undetected, st.inHold, st.withdrawn} {
		w.Bool(b)
	}
	w.U64(st.hits)
	w.U64(st.matched)
	w.I64(st.injected)
	w.Time(st.next)
	w.Time(st.rejoinAt)
	w.Time(st.endedAt)
}

func (e *portState) snapshot(w *snap.Writer) {
	w.Bool(e.hasOut)
	if e.hasOut {
		w.Frame(&e.swapOut)
	}
	w.Bool(e.hasIn)
	if e.hasIn {
		w.Frame(&e.swapIn)
	}
	w.U16(uint16(e.down))
	w.U16(uint16(e.rxBlocked))
	w.I64(int64(e.rate))
	w.U64(e.cableErrors.matched)
	w.U64(e.cableErrors.hits)
	w.Len(len(e.outages))
	for _, o := range e.outages {
		w.Time(o.from)
		w.Time(o.to)
	}
}

// Restore reads a snapshot. The same faults must already have been added to d.
func (d *Device) Restore(r *snap.Reader) {
	d.next = r.Time()
	r.Expect("faults", r.Len(), len(d.faults))
	for _, st := range d.faults {
		if r.Err != nil {
			return
		}
		st.restore(r)
	}
	r.Expect("ports with faults", r.Len(), len(d.ports))
	for i := range d.ports {
		if r.Err != nil {
			return
		}
		d.ports[i].restore(r)
	}
	d.held.frames = d.held.frames[:0]
	for range r.Len() {
		var h heldFrame
		h.due, h.port = r.Time(), int(r.U16())
		r.Frame(&h.frame)
		if r.Err != nil {
			return
		}
		d.held.frames = append(d.held.frames, h)
	}
	d.rebuildPorts(0)
}

func (st *faultState) restore(r *snap.Reader) {
	r.Expect("fault", int(int32(r.U32())), int(st.Index))
	if u := r.Time(); u != st.Until {
		c := *st.Spec
		c.Until = u
		st.Spec = &c
	}
	st.stage = stage(min(r.U8(), uint8(ended)))
	for _, b := range []*bool{&st.exhausted, &st.down, &st.undetected, &st.inHold, &st.withdrawn} {
		*b = r.Bool()
	}
	st.hits, st.matched, st.injected = r.U64(), r.U64(), r.I64()
	st.next, st.rejoinAt, st.endedAt = r.Time(), r.Time(), r.Time()
}

func (e *portState) restore(r *snap.Reader) {
	if e.hasOut = r.Bool(); e.hasOut {
		r.Frame(&e.swapOut)
	}
	if e.hasIn = r.Bool(); e.hasIn {
		r.Frame(&e.swapIn)
	}
	e.down, e.rxBlocked = int(r.U16()), int(r.U16())
	if rate := clock.Rate(r.I64()); rate > 0 {
		e.rate = rate
	}
	e.cableErrors.matched, e.cableErrors.hits = r.U64(), r.U64()
	e.outages = e.outages[:0]
	for range r.Len() {
		o := outage{r.Time(), r.Time()}
		if r.Err != nil {
			return
		}
		e.outages = append(e.outages, o)
	}
}
