package steady

import (
	"cmp"
	"math"
	"slices"
)

// This file looks for slow changes that leave the rates alone for a while, and then
// change them at once. A jump would postpone such a change.

// A track holds one value for each reading.
type track [Intervals + 1]float64

// isFalling reports whether t has a clear downward trend.
func (d *Detector) isFalling(t *track) bool {
	var times track
	for i, r := range d.Readings {
		times[i] = float64(r.At.Sub(d.latestTime()))
	}
	return correlate(times[:], t[:]) < -clearTrend
}

// runsOut reports whether t has fallen, and at the same pace is below zero after the
// given time.
func (d *Detector) runsOut(t *track, within float64) bool {
	loss := t[0] - t[Intervals]
	return loss > 0 && loss*within/d.measuredTime() > t[Intervals]
}

// ampleSlack is the ratio of line rate to actual rate from which occasional rate cuts
// cannot slow a flow.
const ampleSlack = 16

// fearsMarks reports whether a few marks could change the rate of f.
func (f flow) fearsMarks() bool {
	return f.mode != idle && f.ObeysCNPs && (f.mode == byRequests || f.throttled || ampleSlack*f.bitRate() > float64(f.LineRate))
}

// reachesThreshold reports whether some port will start to pause, mark or drop within
// the given time, or does so too rarely to measure, or whether a backlog will be used up.
func (d *Detector) reachesThreshold(within float64) bool {
	marksMatter := slices.ContainsFunc(d.flows, flow.fearsMarks)
	var queued track
	for port, last := range d.Readings[Intervals].Ports {
		var toXOFF, toMarking, lossy track
		for i, r := range d.Readings {
			m := &r.Ports[port]
			toXOFF[i], toMarking[i], lossy[i] = float64(m.ToXOFF), float64(m.ToMarking), float64(safeLossyBytes-m.Lossy)
			queued[i] += float64(m.Queued)
		}
		approaches := func(t *track) bool { return d.runsOut(t, within) && d.isFalling(t) }
		first := &d.Readings[0].Ports[port]
		if last.XOFFs-first.XOFFs < minEvents && approaches(&toXOFF) || approaches(&lossy) {
			return true
		}
		if marksMatter && last.Marked-first.Marked < minEvents && (slices.Contains(toMarking[:], 0) || approaches(&toMarking)) {
			return true
		}
	}
	return d.runsOut(&queued, within) && d.isFalling(&queued)
}

// safeLossyBytes stands in for the limits of a port's lossy buffers, which depend on
// the egress queues. It leaves room for a few frames, such as CNPs.
const safeLossyBytes = 32 << 10

// minEvents is the number of marks or pauses from which the rates reflect them.
const minEvents = Intervals

// reachesLimit reports whether DCQCN steadily lowers limits that have no effect yet, so
// that they would take effect before the flows end. Each cut multiplies a limit, so its
// logarithm falls linearly.
func (d *Detector) reachesLimit() bool {
	var total track
	runsOut := false
	for _, g := range d.groups {
		reaching := 0
		for _, m := range g.members {
			f := &d.flows[m]
			if f.throttled {
				continue
			}
			var slack track
			for i, r := range d.Readings {
				slack[i] = roughLog(float64(cmp.Or(r.Flows[m].Limit, f.LineRate)) / f.bitRate())
				total[i] += slack[i]
			}
			if d.runsOut(&slack, d.remainingTime(f)) {
				reaching++
			}
		}
		// A few of many flows that take turns only leave their turns to the others.
		runsOut = runsOut || reaching > len(g.members)/4
	}
	return runsOut && d.isFalling(&total)
}

// maxSlip is the fraction of a request by which two flows may shift against each other
// without colliding differently.
const maxSlip = 0.05

// slipsOutOfStep reports whether two flows that pause between requests share a port, and
// will come to overlap in a way that the measurement has not seen.
func (d *Detector) slipsOutOfStep(within float64) bool {
	rateAt := map[int]float64{} // of the previous such flow, by port
	for _, g := range d.groups {
		f := &d.flows[g.members[0]]
		if g.relation != alone || f.mode != byRequests || f.Flow.Window > 1 {
			continue
		}
		for _, port := range d.Fabric.Path(g.members[0]) {
			if slip := math.Abs(f.requestRate() - rateAt[port]); slip*d.measuredTime() < 1 && slip*within > maxSlip {
				return true
			}
			rateAt[port] = f.requestRate()
		}
	}
	return false
}
