package restore

import (
	"sync"

	"seqd/engine"
	"seqd/engine/sequence"
)

// maxReclaimable limits the number of sequences that Reclaimable tracks. When it is reached, all are forgotten.
const maxReclaimable = 10_000

// Reclaimable tracks the sequences whose values have all gone to INSERTs into tables that have never had a committed
// row. No other database can have rows with those values, so such a sequence can safely be set back. This is the
// usual state of a test database in which every test is rolled back.
//
// The information is local to one node and is lost at a restart. Losing it only makes seqd reject a safe setval.
// The zero value is ready for concurrent use.
type Reclaimable struct {
	mu   sync.Mutex
	last map[engine.SequenceID]runEnd
}

// runEnd is the end of the run of reclaimable values that begins at a sequence's START. It is valid only in its
// epoch, because after a RESTART or setval the same values can go to other clients.
type runEnd struct {
	value int64
	epoch uint64
}

// Note records that a value of a sequence has gone to such an INSERT. It has no effect if the previous value of the
// sequence went elsewhere.
func (r *Reclaimable) Note(id engine.SequenceID, p sequence.Params, epoch uint64, value int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if last, ok := r.last[id]; value != p.Start && (!ok || last != runEnd{value - p.Increment, epoch}) {
		return
	}
	if r.last == nil || len(r.last) >= maxReclaimable {
		r.last = map[engine.SequenceID]runEnd{}
	}
	r.last[id] = runEnd{value, epoch}
}

// All reports whether every value that a sequence in the given state has returned is reclaimable.
func (r *Reclaimable) All(id engine.SequenceID, p sequence.Params, epoch uint64, now sequence.State) bool {
	if !now.IsCalled {
		return now.LastValue == p.Start
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	last, ok := r.last[id]
	return ok && last == runEnd{now.LastValue, epoch}
}

// Set records a setval call on a sequence for which All was true. If the call skips the sequence's first value, as
// setval(…, 1) does, that value is reclaimable too.
func (r *Reclaimable) Set(id engine.SequenceID, p sequence.Params, epoch uint64, to sequence.State) {
	r.mu.Lock()
	delete(r.last, id)
	r.mu.Unlock()
	if to.IsCalled {
		r.Note(id, p, epoch, to.LastValue)
	}
}
