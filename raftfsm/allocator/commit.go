package allocator

import (
	"seqd/engine"
	"seqd/engine/bigslice"
)

// needingExact returns the sequences that the commit alters without giving them a new position. These sequences
// must continue from the last value allocated.
func (a *Allocator) needingExact(c *engine.Commit) (list []*Sequence) {
	for _, w := range c.Writes {
		put, ok := w.(*engine.PutSequence)
		continuesPosition := ok && (put.Move == engine.MoveNone || put.Move == engine.MoveOn)
		if !continuesPosition {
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
		if !ok || !writesPositionBack(put) {
			continue
		}

		s := a.handle(engine.SequenceID{Database: c.Database, Sequence: put.Sequence.OID})
		if s == nil {
			continue // The sequence has never been used on this node.
		}

		s.mu.Lock()
		granted := s.locker() == owner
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

// writesPositionBack reports whether a write stores the position that its transaction has read from an existing
// sequence.
func writesPositionBack(put *engine.PutSequence) bool {
	return put.Move == engine.MoveSeen && put.Position != nil && put.Expect != 0
}
