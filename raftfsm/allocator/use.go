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
	lastOwner uint64
}

// rareUse holds the statistics that a plain nextval does not change. The fields are those of Use.
type rareUse struct {
	returned int64
	cached   int64
	set      []engine.AllocationRecord
	expected bool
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
	if !s.listed {
		s.listUse()
	}
}

// noteExpected records that values are being reserved for an expected call. s.mu must be held.
func (s *Sequence) noteExpected() {
	s.keepRare().use.expected = true
	s.count(0)
}

func (s *Sequence) listUse() {
	s.listed = true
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
		u := &s.keepRare().use
		u.set = append(u.set, engine.AllocationRecord{
			Block: sequence.SkippedBlock(s.def.Params, s.state, n),
			Fate:  engine.Skipped(engine.SkippedBySetval),
			From:  now,
			Until: now,
		})
	}

	if !s.listed {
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
		u := s.takeUse()
		if !s.dropped {
			u.Position = s.position()
			uses = append(uses, u)
		}
		s.shrink()
		s.mu.Unlock()
	}

	return uses
}

// takeUse returns the sequence's statistics without its position, and resets them. s.mu must be held.
func (s *Sequence) takeUse() Use {
	u := Use{ID: s.id, Allocated: s.use.allocated, LastOwner: s.use.lastOwner}
	s.use.allocated = 0
	s.listed = false

	if r := s.rare; r != nil {
		u.Returned, u.Cached, u.Set, u.Expected = r.use.returned, r.use.cached, r.use.set, r.use.expected
		r.use = rareUse{}
	}

	return u
}
