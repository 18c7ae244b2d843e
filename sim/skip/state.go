// Package skip advances a fabric that repeats itself by whole periods, with exactly
// the result that simulating them would give (docs/spec/skipping.md).
//
// The package has two halves. state.go, bounds.go and period.go prove a period and
// apply it; results depend on their correctness. witness.go and search.go guess
// which periods are worth proving; they affect only speed. Start at [Skipper].
package skip

import (
	"encoding/binary"

	"github.com/rocemu/rocemu/actors"
	"github.com/rocemu/rocemu/actors/snap"
	"github.com/rocemu/rocemu/clock"
)

// A state describes some devices at one instant.
type state struct {
	at      clock.Time
	devices []deviceState
}

// A deviceState divides the state of a device and its inbound cables into the part
// that must repeat and the part that may grow.
type deviceState struct {
	id     int32
	shape  uint64 // hash of the plain fields and of the tags in values
	values stream // a tag for each word, guard and log, followed by its values
}

// A tag is a [snap.Kind], logTag, or guardTag plus a [snap.Rule].
const (
	logTag   = 16
	guardTag = 32
)

// A stream is a queue of variable-length integers.
type stream []byte

func (s *stream) push(v int64) { *s = binary.AppendUvarint(*s, uint64(v)) }

func (s *stream) pop() int64 {
	v, n := binary.Uvarint(*s)
	*s = (*s)[n:]
	return int64(v)
}

// addToHash adds v to a running hash. It is a bijection in either argument, so two
// sequences that differ in one place never collide.
func addToHash(h uint64, v int64) uint64 {
	h = (h ^ uint64(v)) * 0x9E3779B97F4A7C15
	return h ^ h>>29
}

// A scanner reads the states of devices. It implements [snap.Visitor].
type scanner struct {
	engine  *actors.Engine
	writer  snap.Writer
	current deviceState
	bytes   int64 // scanned so far
}

// scanDevice returns the state of d, which is valid until the next call.
func (s *scanner) scanDevice(d int32) deviceState {
	s.current = deviceState{id: d, values: s.current.values[:0]}
	s.visitDevice(d, s)
	s.writer.U64(0) // pads the last word
	for b := s.writer.B; len(b) >= 8; b = b[8:] {
		s.addToShape(int64(binary.LittleEndian.Uint64(b)))
	}
	return s.current
}

func (s *scanner) visitDevice(d int32, v snap.Visitor) {
	s.writer = snap.Writer{B: s.writer.B[:0], Visitor: v}
	s.engine.SnapshotDevice(d, &s.writer)
	s.bytes += int64(len(s.writer.B))
}

// captureState returns the state of devices. Exactly the events before now must
// have been executed.
func (s *scanner) captureState(now clock.Time, devices []int32) *state {
	st := &state{at: now, devices: make([]deviceState, len(devices))}
	for i, d := range devices {
		st.devices[i] = s.scanDevice(d)
		st.devices[i].values = append(stream(nil), s.current.values...)
	}
	return st
}

func (s *scanner) addToShape(v int64) { s.current.shape = addToHash(s.current.shape, v) }

func (s *scanner) addValue(tag, v int64) {
	s.addToShape(tag)
	s.current.values.push(tag)
	s.current.values.push(v)
}

func (s *scanner) Word(k snap.Kind, v int64) int64 {
	if k == snap.Incident {
		s.addToShape(v)
	} else {
		s.addValue(int64(k), v)
	}
	return v
}

func (s *scanner) Guard(r snap.Rule, x, y int64) {
	if r == snap.Fixed {
		s.addToShape(x)
		s.addToShape(y)
		return
	}
	s.addValue(guardTag+int64(r), x)
	s.current.values.push(y)
}

func (s *scanner) Log(l snap.Log) { s.addValue(logTag, int64(l.Len())) }
