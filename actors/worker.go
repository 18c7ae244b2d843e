package actors

// A worker holds the buffers that one goroutine reuses for every actor it runs.
// Its size is a multiple of a cache line, to avoid false sharing.
type worker struct {
	inbox  Inbox
	outbox Outbox
	chunks chunkPool
	dirty  []*channel // channels with unpublished frames

	// Used only in rounds.
	deferred  int       // dirty[:deferred] is known to lead out of the current unit
	active    []int32   // satellites with events in the current visit
	mailboxes []mailbox // indexed by rounds.group
	actorsRun int       // calls of Advance since the last countActorsRun

	_ [16]byte
}

func newWorkers(n int, prefetch bool) []worker {
	workers := make([]worker, n)
	for i := range workers {
		w := &workers[i]
		w.inbox.chunks, w.inbox.prefetch = &w.chunks, prefetch
		w.outbox.worker = w
	}
	return workers
}

// chunkSurplus is the imbalance that balanceChunks tolerates: a worker may hold
// twice as many free chunks as another, plus this number.
const chunkSurplus = 64

// balanceChunks moves free chunks from the worker with the most to the worker
// with the fewest. Senders allocate chunks and receivers free them, so with
// one-way traffic one pool would otherwise grow without bound.
func (e *Engine) balanceChunks() {
	most, fewest := &e.workers[0].chunks, &e.workers[0].chunks
	for i := range e.workers {
		if p := &e.workers[i].chunks; len(p.free) > len(most.free) {
			most = p
		} else if len(p.free) < len(fewest.free) {
			fewest = p
		}
	}
	if len(most.free) > 2*len(fewest.free)+chunkSurplus {
		for range chunkSurplus / 2 {
			fewest.putChunk(most.getChunk())
		}
	}
}
