package session

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence"
)

// sequenceToSet returns a sequence after checking that the named function has permission to set its position.
func (s *state) sequenceToSet(oid engine.OID, function string) (*sequenceEntry, *engine.Sequence, error) {
	m, err := s.entryFor(oid)
	if err != nil {
		return nil, nil, err
	}
	if err := s.checkSequencePrivilege(m, acl.Update); err != nil {
		return nil, nil, err
	}
	if !engine.IsTemporary(oid) {
		if err := s.checkWritable(function); err != nil {
			return nil, nil, err
		}
	}
	seq, err := s.sequenceByOID(oid)
	return m, seq, err
}

// setval implements the SQL function setval, like PostgreSQL's do_setval. To prevent duplicates, it invalidates the
// cached values of all sessions, whereas PostgreSQL invalidates only the caller's. See scenarios/setval.txt.
func (s *state) setval(oid engine.OID, value int64, isCalled bool) (int64, error) {
	value, err := s.setPosition(oid, value, isCalled)
	if err != nil {
		return 0, err
	}
	// An unreachable node's offline lease expires only once, so later calls in the statement do not wait again.
	return value, s.session.awaitOffline()
}

// setPosition is the part of setval that is subject to lock_timeout.
func (s *state) setPosition(oid engine.OID, value int64, isCalled bool) (int64, error) {
	m, seq, err := s.sequenceToSet(oid, "setval()")
	if err != nil {
		return 0, err
	}
	state := sequence.State{LastValue: value, IsCalled: isCalled}
	if seq.Values() == engine.ShuffledValues || s.isForeignPosition(seq, state) {
		return value, s.restorePosition(seq, state)
	}
	if err := engine.CheckSetVal(seq, value); err != nil {
		return 0, err
	}
	defer s.limitLockWait()()
	if p, ok := s.privatePosition(oid); ok {
		p.Set(state)
	} else if err := s.setCommitted(m, seq, state); err != nil {
		next, err := s.recreatedSequence(m, s.clientError(err))
		if err != nil {
			return 0, err
		}
		return s.setPosition(next, value, isCalled)
	}
	m.discardCache(s.pid, engine.SkippedBySetval)
	if isCalled {
		m.last, m.defined = value, true
	}
	return value, nil
}

// setCommitted sets the position of a sequence that is shared with other sessions.
func (s *state) setCommitted(m *sequenceEntry, seq *engine.Sequence, state sequence.State) error {
	if err := s.requireCurrent(); err != nil {
		return err
	}
	epoch, err := s.proposeSetVal(m, state)
	s.auditSetVal(m, seq, epoch, state, err)
	return err
}

// proposeSetVal commits a new position, and returns the epoch that the position starts.
func (s *state) proposeSetVal(m *sequenceEntry, state sequence.State) (epoch uint64, err error) {
	defer s.noteLeaderWait(m.oid)()
	s.yieldCPU()
	err = s.committing(func() (err error) {
		epoch, err = m.handle.SetVal(s.interrupt, uint64(s.pid), state)
		return err
	})
	return epoch, err
}
