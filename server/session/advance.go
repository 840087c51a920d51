package session

import (
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/engine/sql/parser"
)

// Advance implements query.Session.
func (e evaluator) Advance(oid engine.OID, value int64) (int64, error) {
	return e.s.advance(oid, value)
}

// advance implements seqd.advance. It makes a sequence continue after value, and returns the resulting last_value.
func (s *state) advance(oid engine.OID, value int64) (int64, error) {
	last, err := s.advancePosition(oid, value)
	if err != nil {
		return 0, err
	}
	return last, s.session.awaitOffline()
}

// advancePosition locks the sequence between reading and setting the position, so that it never moves backward.
//
// Like setval, it takes effect immediately and is not undone by a rollback, unless the position is private to the
// transaction. The lock is therefore released before the method returns. The backend can only release all of a
// session's sequence locks at once, so a transaction that already holds one keeps this lock too.
func (s *state) advancePosition(oid engine.OID, value int64) (int64, error) {
	m, seq, err := s.sequenceToSet(oid, "seqd.advance()")
	if err != nil {
		return 0, err
	}
	if p, own := s.privatePosition(oid); own {
		to, err := advanced(seq, p.State, value)
		if err != nil {
			return 0, err
		}
		if to != p.State {
			p.Set(to)
		}
		m.discardCache(s.pid, engine.SkippedBySetval)
		return to.LastValue, nil
	}
	if err := s.requireCurrent(); err != nil {
		return 0, err
	}
	if !s.tx.locks {
		defer func() {
			s.unlockSequences()
			s.tx.locks = false
			delete(s.tx.audit.positions, oid)
		}()
	}
	seq, pos, err := s.lockSequence(parser.RangeVar{Name: seq.Name}, seq, engine.ShareRowExclusive)
	if err != nil {
		next, err := s.recreatedSequence(m, err)
		if err != nil {
			return 0, err
		}
		return s.advancePosition(next, value)
	}
	to, err := advanced(seq, pos.State, value)
	if err != nil {
		return 0, err
	}
	// Set the position even if it does not change, because cached values can be lower than the argument. That is possible
	// for any sequence: an unreachable node may still be using the option offline after it was removed.
	if _, err := s.proposeSetVal(m, to); err != nil {
		return 0, s.clientError(err)
	}
	m.discardCache(s.pid, engine.SkippedBySetval)
	return to.LastValue, nil
}

// advanced returns the position that seqd.advance gives to a sequence that is at the position "from".
func advanced(seq *engine.Sequence, from sequence.State, value int64) (sequence.State, error) {
	if seq.Values() == engine.ShuffledValues {
		return from, engine.ErrSetShuffled("seqd.advance", seq)
	}
	if !movesBackward(from, sequence.State{LastValue: value, IsCalled: true}, seq.Params.Increment) {
		return from, nil
	}
	if err := engine.CheckBounds("seqd.advance", seq, value); err != nil {
		return from, err
	}
	return sequence.Past(seq.Params, from, value), nil
}
