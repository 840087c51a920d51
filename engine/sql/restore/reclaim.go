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
	last map[engine.SequenceID]int64 // The end of the run of such values that begins at the sequence's START.
}

// Note records that a value of a sequence has gone to such an INSERT. It has no effect if the previous value of the
// sequence went elsewhere.
func (r *Reclaimable) Note(id engine.SequenceID, p sequence.Params, value int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if last, ok := r.last[id]; value != p.Start && (!ok || value-p.Increment != last) {
		return
	}
	if r.last == nil || len(r.last) >= maxReclaimable {
		r.last = map[engine.SequenceID]int64{}
	}
	r.last[id] = value
}

// All reports whether every value that a sequence in the given state has returned is reclaimable.
func (r *Reclaimable) All(id engine.SequenceID, p sequence.Params, now sequence.State) bool {
	if !now.IsCalled {
		return now.LastValue == p.Start
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	last, ok := r.last[id]
	return ok && last == now.LastValue
}

// Set records a setval call on a sequence for which All was true. If the call skips the sequence's first value, as
// setval(…, 1) does, that value is reclaimable too.
func (r *Reclaimable) Set(id engine.SequenceID, p sequence.Params, to sequence.State) {
	r.mu.Lock()
	delete(r.last, id)
	r.mu.Unlock()
	if to.IsCalled {
		r.Note(id, p, to.LastValue)
	}
}
