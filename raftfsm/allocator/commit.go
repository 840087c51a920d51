package allocator

import (
	"cmp"
	"context"
	"slices"

	"seqd/engine"
	"seqd/engine/bigslice"
)

// Commit proposes a transaction's changes.
//
// An altered sequence that gets no new position (engine.MoveNone or engine.MoveOn) must continue from the last
// value allocated. Only the leader knows that value, so Commit adds it to the command. The flush goroutine does
// this in one step: it discards the sequence's reserved values, reads the position and proposes the command. No
// session can allocate from the sequence in between, even if the transaction has lost its locks.
//
// Canceling ctx interrupts the wait for the flush goroutine, but not the wait for the commit.
func (a *Allocator) Commit(ctx context.Context, owner uint64, c *engine.Commit,
	propose func(*engine.Commit) (engine.Result, error)) (r engine.Result, err error) {
	c = a.rejectStalePositions(owner, c)
	moved := a.needingExact(c)
	if len(moved) == 0 {
		return propose(c)
	}
	refused := a.runOnFlusher(ctx, func() {
		exact, list := *c, []pendingRelease(nil)
		for _, s := range moved {
			s.mu.Lock()
			if s.diverged() {
				item, g := s.trimReserved(0)
				exact.Exact, list = append(exact.Exact, item), append(list, g)
			}
			s.mu.Unlock()
		}
		slices.SortFunc(exact.Exact, func(a, b engine.ReleaseItem) int { return cmp.Compare(a.ID.Sequence, b.ID.Sequence) })
		a.assertIntact()
		r, err = propose(&exact)
		a.finishRelease(list, err != nil || r.Err != nil, isUnknown(err))
	})
	if refused != nil {
		return engine.Result{}, refused
	}
	return r, err
}

// needingExact returns the sequences that the commit alters without giving them a new position. These sequences
// must continue from the last value allocated.
func (a *Allocator) needingExact(c *engine.Commit) (list []*Sequence) {
	for _, w := range c.Writes {
		put, ok := w.(*engine.PutSequence)
		if !ok || (put.Move != engine.MoveNone && put.Move != engine.MoveOn) {
			continue
		}
		if s := a.handle(engine.SequenceID{Database: c.Database, Sequence: put.Sequence.OID}); s != nil {
			list = append(list, s)
		}
	}
	return list
}

// rejectStalePositions prevents a transaction from writing back an outdated sequence position. Only log formats
// before version 3 write positions back (engine.MoveSeen).
//
// A transaction that has read a position must hold the sequence's lock until it commits. If the lock was lost,
// other sessions may have allocated values since. The method then returns a copy of c that the state machine will
// reject. The rejection is left to the state machine, which alone knows whether an earlier attempt of the same
// request was committed.
func (a *Allocator) rejectStalePositions(owner uint64, c *engine.Commit) *engine.Commit {
	var writes []engine.Write
	for i, w := range c.Writes {
		put, ok := w.(*engine.PutSequence)
		if !ok || put.Move != engine.MoveSeen || put.Position == nil || put.Expect == 0 {
			continue
		}
		s := a.handle(engine.SequenceID{Database: c.Database, Sequence: put.Sequence.OID})
		if s == nil {
			continue // The sequence has never been used on this node.
		}
		s.mu.Lock()
		granted := s.locker == owner
		s.mu.Unlock()
		if granted {
			continue
		}
		if writes == nil {
			writes = bigslice.Clone(c.Writes)
		}
		overtaken := *put
		overtaken.ExpectSerial = neverLogged
		writes[i] = &overtaken
	}
	if writes == nil {
		return c
	}
	next := *c
	next.Writes = writes
	return &next
}
