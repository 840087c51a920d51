package allocator

import (
	"sync"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
)

// Use is what happened to a sequence since Uses returned it last.
type Use struct {
	ID       engine.SequenceID
	Position engine.Position // the exact one
	Drawn    int64           // how many values were handed out; those that were returned count as less
	Returned int64           // how many of these are skipped, unless they can be handed out again
	By       uint64          // the owner who got the last of them, 0: nobody knows
	// Set are the values that setval or ALTER SEQUENCE has skipped.
	Set []engine.Run
}

// use counts what happens to a sequence. It is written under the mutex that whoever draws holds
// anyway, beside fields that change with each value, so that counting costs next to nothing.
type use struct {
	drawn  int64
	back   int64 // Use.Returned
	by     uint64
	set    []engine.Run
	listed bool // used has the sequence
}

// used lists the sequences that have something to tell. Those that nobody uses cost nothing.
type used struct {
	mu   sync.Mutex
	list []*Sequence
}

// count notes that n values were handed out. s.mu is held.
func (s *Sequence) count(n int64) {
	s.use.drawn += n
	if !s.use.listed {
		s.listUse()
	}
}

func (s *Sequence) listUse() {
	s.use.listed = true
	s.a.used.mu.Lock()
	s.a.used.list = append(s.a.used.list, s)
	s.a.used.mu.Unlock()
}

// countSet notes that a command sets the position anew. That of a sequence which has given no value yet
// is where it begins, and skips none. term is that of the command. s.mu is held.
func (s *Sequence) countSet(term uint64, to sequence.State) {
	if term != s.term || term != s.a.term.Load() {
		return // s.state is the exact position only during this node's own leadership
	}
	if n := sequence.Skipped(s.def.Params, s.state, to); n > 0 && s.state.IsCalled {
		now := time.Now().UnixMilli()
		s.use.set = append(s.use.set, engine.Run{Block: sequence.SkippedBlock(s.def.Params, s.state, n),
			Fate: engine.Skipped(engine.SkippedBySetval), From: now, Until: now})
	}
	if !s.use.listed {
		s.listUse()
	}
}

// setTo returns to where a transaction has set the positions of sequences. What it has drawn from there on it
// has skipped no more than others. Positions that are not in the map are those which the transaction has left.
func setTo(c engine.Command) map[engine.SequenceID]sequence.State {
	commit, ok := c.(*engine.Commit)
	if !ok {
		return nil
	}
	var all map[engine.SequenceID]sequence.State
	for _, w := range commit.Writes {
		if put, ok := w.(*engine.PutSequence); ok && put.Expect != 0 && put.From != (sequence.State{}) {
			if all == nil {
				all = map[engine.SequenceID]sequence.State{}
			}
			all[engine.SequenceID{Database: commit.Database, Sequence: put.Sequence.OID}] = put.From
		}
	}
	return all
}

// DrawnBy notes who got the last value, where the request did not tell.
func (s *Sequence) DrawnBy(owner uint64) {
	s.mu.Lock()
	s.use.by = owner
	s.mu.Unlock()
}

// Uses returns what has happened to all sequences since the last call. After Stop it has the rest of
// the leadership.
func (a *Allocator) Uses() []Use {
	a.used.mu.Lock()
	list := a.used.list
	a.used.list = nil
	a.used.mu.Unlock()
	uses := make([]Use, 0, len(list))
	for _, s := range list {
		s.mu.Lock()
		u := s.use
		s.use = use{by: u.by}
		if s.dropped == nil {
			uses = append(uses, Use{ID: s.id, Position: s.position(), Drawn: u.drawn, Returned: u.back, By: u.by, Set: u.set})
		}
		s.mu.Unlock()
	}
	return uses
}
