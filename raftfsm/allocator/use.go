package allocator

import (
	"sync"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
)

// Use holds a sequence's usage statistics since the previous call of Allocator.Uses.
type Use struct {
	ID       engine.SequenceID
	Position engine.Position // The sequence's current position in the leader's memory.
	// Number of values allocated, minus the unused values that nodes gave back from their caches.
	Allocated int64
	Returned  int64  // Number of values that nodes gave back from their caches and that could not be reused.
	LastOwner uint64 // Session that received the last value; 0 if unknown.
	// Cached is the number of values that went to the node caches of an offline sequence, minus the values that nodes
	// have used or given back. Sessions therefore received Allocated - Cached values.
	Cached int64
	// Expected is set if values were reserved for an expected call. The replicated position may then differ from
	// Position although no value was allocated.
	Expected bool
	// Set lists the ranges of values that setval or ALTER SEQUENCE skipped.
	Set []engine.AllocationRecord
}

// use accumulates a sequence's usage statistics. Updating them costs almost nothing. They are guarded by
// Sequence.mu, which every allocation already holds. They are also stored next to fields that every allocation
// writes.
type use struct {
	allocated int64
	returned  int64 // Number of values that nodes gave back from their caches and that could not be reused.
	cached    int64 // See Use.Cached.
	lastOwner uint64
	set       []engine.AllocationRecord
	expected  bool
	listed    bool // The sequence is already in Allocator.used, the list of sequences with unreported statistics.
}

// used lists the sequences that have unreported statistics, so that Allocator.Uses does not have to scan idle
// sequences.
type used struct {
	mu   sync.Mutex
	list []*Sequence
}

// count records that n values were allocated. s.mu must be held.
func (s *Sequence) count(n int64) {
	s.use.allocated += n
	if !s.use.listed {
		s.listUse()
	}
}

// noteExpected records that values are being reserved for an expected call. s.mu must be held.
func (s *Sequence) noteExpected() {
	s.use.expected = true
	s.count(0)
}

func (s *Sequence) listUse() {
	s.use.listed = true
	s.a.used.mu.Lock()
	s.a.used.list = append(s.a.used.list, s)
	s.a.used.mu.Unlock()
}

// countSet records the values that a command such as setval skips. The arguments are the command's Raft term and
// the new position. Nothing counts as skipped if the sequence has not returned a value yet (is_called is false). In
// that case, the command only chooses a starting point. A time-ordered sequence skips most values anyway, so
// nothing counts as skipped for it either. s.mu must be held.
func (s *Sequence) countSet(term uint64, to sequence.State) {
	if term != s.term || term != s.a.term.Load() {
		return // s.state is the exact position only while this node is the leader.
	}

	n := sequence.Skipped(s.def.Params, s.state, to)
	if n > 0 && s.state.IsCalled && s.def.Values() != engine.TimeValues {
		now := time.Now().UnixMilli()
		s.use.set = append(s.use.set, engine.AllocationRecord{
			Block: sequence.SkippedBlock(s.def.Params, s.state, n),
			Fate:  engine.Skipped(engine.SkippedBySetval),
			From:  now,
			Until: now,
		})
	}

	if !s.use.listed {
		s.listUse()
	}
}

// setTo returns the position that a command has asked for, given its effect and its write to the sequence, which may be
// nil. The sequence's final position would give the wrong statistics, because the transaction may have called nextval
// after a RESTART.
func setTo(put *engine.PutSequence, e *engine.Effect) sequence.State {
	if put != nil && put.From != (sequence.State{}) && !put.OnlySkips() {
		return put.From
	}
	return e.State
}

// SetLastOwner records in the usage statistics which session received the last value. Call it after NextAhead,
// which has no session argument and so cannot record this itself.
func (s *Sequence) SetLastOwner(owner uint64) {
	s.mu.Lock()
	s.use.lastOwner = owner
	s.mu.Unlock()
}

// Uses returns the statistics that have accumulated since the previous call, and resets them. Call it once more
// after Stop to collect the remainder.
func (a *Allocator) Uses() []Use {
	a.used.mu.Lock()
	list := a.used.list
	a.used.list = nil
	a.used.mu.Unlock()

	uses := make([]Use, 0, len(list))
	for _, s := range list {
		s.mu.Lock()
		u := s.use
		s.use = use{lastOwner: u.lastOwner}
		if s.dropped == nil {
			uses = append(uses, Use{
				ID:        s.id,
				Position:  s.position(),
				Allocated: u.allocated,
				Returned:  u.returned,
				LastOwner: u.lastOwner,
				Cached:    u.cached,
				Expected:  u.expected,
				Set:       u.set,
			})
		}
		s.mu.Unlock()
	}

	return uses
}
