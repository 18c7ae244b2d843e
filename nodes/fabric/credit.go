package fabric

// CreditSent counts frames that a fast-forwarded run did not simulate as sent from a
// queue. The caller must balance them with [Switch.CreditReceived].
func (s *Switch) CreditSent(port int, queue uint8, frames, bytes uint64) {
	p := &s.ports[port-1]
	p.tx = sumCounts(p.tx, Count{frames, bytes})
	p.queues[queue].sent += frames
}

// CreditReceived counts frames that were not simulated as received by a port.
func (s *Switch) CreditReceived(port int, frames, bytes uint64) {
	p := &s.ports[port-1]
	p.rx = sumCounts(p.rx, Count{frames, bytes})
}

// CreditMarks counts frames that were not simulated as marked in a queue.
func (s *Switch) CreditMarks(port int, queue uint8, frames uint64) {
	s.ports[port-1].counters.Queue[queue].Marked += frames
}
