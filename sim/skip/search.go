package skip

import (
	"slices"

	"github.com/rocemu/rocemu/actors"
	"github.com/rocemu/rocemu/clock"
)

// A search guesses the period of a fabric in two stages. A witness suggests a base
// period. Marks, taken at multiples of the base, then show after which multiple the
// rest of the fabric seems to repeat too.
type search struct {
	witness  witness
	base     clock.Duration // 0 if the witness sees no period
	stride   clock.Duration // between marks: the base times a power of two
	marks    []mark
	suspects []int32 // the witness's device, then the latest devices that limited a period
	complete bool    // the base is so long that marks can afford to cover all devices
	proving  bool    // the Skipper is proving or skipping a period

	nextPoll   uint64 // a window number
	activeAt   int64  // hops when the witness last saw a frame
	analysedAt int64  // hops when its frames were last analysed
	unanalysed int64  // frames since then

	// Costs, in hops.
	scanCost int64 // estimate for the whole fabric
	spent    int64 // apart from scans; starts below 0
	reserve  int64 // the credit needed to choose a witness
}

// A mark is a cheap extract of the state.
type mark struct {
	*state      // of the suspects, or of all devices
	hops        int64
	fingerprint uint64 // of all devices
}

// The search measures its cost in hops rather than in real time, so that runs are
// repeatable. These constants say how much work takes about as long as one hop.
const (
	scannedBytesPerHop   = 32
	tappedFramesPerHop   = 4
	analysedFramesPerHop = 24
	fingerprintsPerHop   = 8

	hopsPerScannedCable = 80
	hopsPerScannedQP    = 16
	hopsPerMark         = 20
)

// The search may spend initialCredit, three scans, a share of the simulated hops and a
// share of the skipped hops.
const (
	initialCredit  = 20_000
	simulatedShare = 128
	skippedShare   = 2
)

const (
	pollWindows      = 16  // between polls of the witness
	restWindows      = 128 // between checks of the credit while there is no witness
	silentHops       = 256 // per device, after which a witness that sees nothing is replaced
	maxMarks         = 64
	maxCompleteMarks = 8
	maxSuspects      = 3
)

func (s *Skipper) initSearch() {
	x := &s.search
	x.scanCost = int64(hopsPerScannedCable*len(s.plan.Cables) + hopsPerScannedQP*len(s.plan.QPs))
	x.spent = -initialCredit - 3*x.scanCost
}

func (s *Skipper) spentHops() int64 { return s.search.spent + s.scanner.bytes/scannedBytesPerHop }

func (s *Skipper) hasCredit(hops int64) bool {
	return s.Eager || s.hops/simulatedShare+int64(s.Skipped.FrameHops/skippedShare)-s.spentHops() >= hops
}

// canStore reports whether there is memory for some states of the whole fabric.
func (s *Skipper) canStore(states int64) bool {
	return s.hasRoom(states * s.search.scanCost * scannedBytesPerHop)
}

// periodsWorth returns how many periods a skip must cover to pay for some scans.
func (s *Skipper) periodsWorth(scans, hopsPerPeriod int64) int64 {
	if s.Eager {
		return 1
	}
	return 1 + scans*s.search.scanCost/hopsPerPeriod
}

// pollWitness runs after every step of the engine.
func (s *Skipper) pollWitness() {
	x, window := &s.search, s.engine.Windows()
	if window < x.nextPoll {
		return
	}
	x.nextPoll = window + pollWindows
	s.countHops()
	if x.witness.tap == nil {
		if !s.hasCredit(x.reserve) {
			x.nextPoll = window + restWindows
			return
		}
		s.chooseWitness()
		return
	}
	if n := x.witness.readFrames(); n > 0 {
		x.activeAt, x.unanalysed, x.spent = s.hops, x.unanalysed+n, x.spent+n/tappedFramesPerHop
	}
	switch {
	case x.proving:
	case !s.hasCredit(0): // back off, and then watch for twice as long
		x.reserve = min(max(2*x.reserve, initialCredit/8), maxSightings)
		s.abandonSearch()
	case s.hops-x.activeAt > silentHops*int64(len(s.plan.Devices)):
		s.abandonSearch()
	case x.unanalysed > 0:
		s.updateBase()
	}
}

// chooseWitness taps the fullest cable of the requester that was active last.
func (s *Skipper) chooseWitness() {
	x, w := &s.search, &s.search.witness
	latest, most := clock.Time(-1), uint64(0)
	for _, d := range s.plan.RNICs {
		if st := s.engine.Status(d); st.Outstanding > 0 && st.LastWork > latest {
			w.device, latest = d, st.LastWork
		}
	}
	if latest < 0 {
		return
	}
	ports := s.plan.Devices[w.device].Ports
	for i := range ports {
		p := &ports[i]
		for _, end := range []actors.Cable{{Peer: w.device, PeerPort: int32(p.Num)}, {Peer: p.Peer, PeerPort: int32(p.PeerPort)}} {
			if _, bytes := s.engine.InFlight(end.Peer, int(end.PeerPort)); bytes > most || most == 0 && i == 0 {
				w.cable, most = end, bytes
			}
		}
	}
	w.frames, x.activeAt, x.suspects = w.frames[:0], s.hops, append(x.suspects[:0], w.device)
	w.attachTap(s.engine)
}

// abandonSearch detaches the witness and cancels any proof.
func (s *Skipper) abandonSearch() {
	s.search.witness.close()
	s.setBase(0)
}

// updateBase analyses the witness's frames, if that is cheap or many of them are new.
func (s *Skipper) updateBase() {
	x := &s.search
	frames := int64(len(x.witness.frames))
	cost := frames / analysedFramesPerHop
	if s.hops-x.analysedAt < 4*simulatedShare*cost && x.unanalysed < frames/4 {
		return
	}
	x.analysedAt, x.unanalysed, x.spent = s.hops, 0, x.spent+cost
	if base := x.witness.findPeriod(); base != x.base {
		s.setBase(base)
	}
}

// setBase starts a new series of marks, unless base is 0.
func (s *Skipper) setBase(base clock.Duration) {
	x := &s.search
	x.base, x.stride, x.marks, x.proving, s.action = base, base, x.marks[:0], false, nil
	if base > 0 {
		hopsPerBase := int64(s.engine.Totals().Hops) / (1 + int64(s.engine.Now())/int64(base))
		x.complete = hopsPerBase > simulatedShare/2*x.scanCost && s.canStore(maxCompleteMarks+1)
		s.scheduleAction(s.engine.Now(), s.addMark)
	}
}

// resumeSearch continues after a proof has failed or its period has been used up.
// From now on, marks include the device that was responsible.
func (s *Skipper) resumeSearch(limiter int32) {
	x := &s.search
	if !slices.Contains(x.suspects, limiter) {
		x.suspects = slices.Insert(x.suspects[:min(len(x.suspects), maxSuspects-1)], 1, limiter)
	}
	s.setBase(x.base)
}

// addMark takes a mark, and starts a proof if it repeats an earlier one.
func (s *Skipper) addMark(now clock.Time) {
	x, before := &s.search, s.spentHops()
	if n := len(x.marks); n > 0 && x.marks[n-1].hops == s.hops {
		s.setBase(0) // the traffic has stopped
		return
	}
	devices, kept := x.suspects, maxMarks
	if x.complete {
		devices, kept = s.engine.Local(), maxCompleteMarks
	}
	m := mark{s.scanner.captureState(now, devices), s.hops, s.takeFingerprint(now)}
	x.spent += hopsPerMark + int64(len(s.plan.Devices))/fingerprintsPerHop
	cost := s.spentHops() - before
	if p, hops := s.matchMark(m, cost); p != nil && x.complete {
		s.confirmPeriod(p, hops)
		return
	} else if p != nil && s.canStore(1) {
		s.provePeriod(now, p.length)
		return
	}
	if n := len(x.marks); n > 0 && !s.Eager {
		// Marks begin close together, and spread out until their cost is negligible.
		spacing := cost * min(16*int64(n), 2*simulatedShare)
		for hops := s.hops - x.marks[n-1].hops; hops < spacing; hops *= 2 {
			x.stride *= 2
		}
	}
	if len(x.marks) == kept {
		x.marks = slices.Delete(x.marks, 0, 1)
	}
	x.marks = append(x.marks, m)
	s.scheduleAction(now.Add(x.stride), s.addMark)
}

// takeFingerprint hashes the phase of each device that was active within the base period.
func (s *Skipper) takeFingerprint(now clock.Time) (h uint64) {
	for _, d := range s.engine.Local() {
		st := s.engine.Status(d)
		h = addToHash(h, int64(min(now.Sub(st.LastEvent), s.search.base)))
		h = addToHash(h, int64(min(st.Next.Sub(now), s.search.base)))
		h = addToHash(h, st.Outstanding)
	}
	return h
}

// matchMark returns the period since the latest mark that m repeats and that promises a
// skip worth its proof, or nil, and the hops in that period. cost is the cost of m.
func (s *Skipper) matchMark(m mark, cost int64) (*period, int64) {
	const scansPerSkip = 4
	for _, earlier := range slices.Backward(s.search.marks) {
		if earlier.fingerprint != m.fingerprint {
			continue
		}
		s.search.spent += cost / 8
		needed := 1 + provingPeriods + s.periodsWorth(skippedShare*scansPerSkip, m.hops-earlier.hops)
		p := derivePeriod(earlier.state, m.at, needed, func(i int) deviceState { return m.devices[i] })
		if s.lastPeriod(p) >= needed {
			return p, m.hops - earlier.hops
		}
	}
	return nil, 0
}
