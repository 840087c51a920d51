package allocator

import (
	"cmp"
	"context"
	"slices"

	"seqd/engine"
	"seqd/engine/bigslice"
)

// Commit proposes a transaction's changes. Some of them concern sequences that must go on exactly
// where they are (engine.MoveNone, engine.MoveOn). For these the exact positions are read and the
// command is proposed between two reservations. Nobody draws from them meanwhile, even if the
// transaction has lost its locks. ctx ends the wait for that moment, not the wait for the commit.
func (a *Allocator) Commit(ctx context.Context, owner uint64, c *engine.Commit,
	propose func(*engine.Commit) (engine.Result, error)) (r engine.Result, err error) {
	c = a.heldStill(owner, c)
	moved := a.goingOn(c)
	if len(moved) == 0 {
		return propose(c)
	}
	refused := a.between(ctx, func() {
		exact, list := *c, []given(nil)
		for _, s := range moved {
			s.mu.Lock()
			if s.strayed() {
				item, g := s.giveBack(0)
				exact.Exact, list = append(exact.Exact, item), append(list, g)
			}
			s.mu.Unlock()
		}
		slices.SortFunc(exact.Exact, func(a, b engine.ReleaseItem) int { return cmp.Compare(a.ID.Sequence, b.ID.Sequence) })
		r, err = propose(&exact)
		a.settle(list, err != nil || r.Err != nil, isUnknown(err))
	})
	if refused != nil {
		return engine.Result{}, refused
	}
	return r, err
}

// goingOn returns the sequences in memory that c changes and that go on where they are.
func (a *Allocator) goingOn(c *engine.Commit) (list []*Sequence) {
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

// heldStill makes the log refuse a position that was read under a lock which the transaction has
// lost since: others may have drawn. Only formats before 3 send such positions (engine.MoveSeen);
// later ones say where the sequence goes on instead. The log refuses it, not this node, because
// the log may have executed the same request before.
func (a *Allocator) heldStill(owner uint64, c *engine.Commit) *engine.Commit {
	var writes []engine.Write
	for i, w := range c.Writes {
		put, ok := w.(*engine.PutSequence)
		if !ok || put.Move != engine.MoveSeen || put.Position == nil || put.Expect == 0 {
			continue
		}
		s := a.handle(engine.SequenceID{Database: c.Database, Sequence: put.Sequence.OID})
		if s == nil {
			continue // nobody has drawn from it here
		}
		s.mu.Lock()
		held := s.locker == owner
		s.mu.Unlock()
		if held {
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
