package session

import (
	"seqd/engine"
	"seqd/engine/sql/parser"
	"seqd/protocol/sqlstate"
)

// lockSequence locks a sequence until the transaction ends. It returns the sequence's current position and
// definition; the definition may have changed while waiting for the lock. The mode argument is the lock mode that
// PostgreSQL would use, and only affects what pg_locks shows.
func (s *state) lockSequence(name parser.RangeVar, seq *engine.Sequence, mode engine.LockModes) (*engine.Sequence, engine.Position, error) {
	if p, ok := s.privatePosition(seq.OID); ok {
		return seq, engine.Position{State: p.State}, nil
	}
	s.tx.locks = true
	defer s.limitLockWait()()
	noted := s.locks.beginWait(s.relationLock(seq.OID, mode.String()), engine.LockKey{}, 0)
	s.yieldCPU()
	pos, err := s.backend.Lock(s.interrupt, uint64(s.pid), engine.SequenceID{Database: s.database, Sequence: seq.OID})
	noted(err == nil)
	if err != nil {
		return nil, pos, s.clientError(err)
	}
	s.tx.audit.notePosition(seq.OID, pos.State)
	if now, ok := s.db().SequenceByOID(seq.OID); ok {
		// A transaction that conflicts with a newer catalog keeps its old one. Its commit will fail, but until then
		// it must not allocate values with an outdated permutation.
		seen := now
		if tx := s.tx.overlay; tx != nil && tx.OptionsPending(seq.OID) {
			seen, _ = tx.BaseSequence(seq.OID)
		}
		if committed, ok := s.committedSequence(seq.OID); ok && shuffleKeyOf(committed) != shuffleKeyOf(seen) {
			return nil, pos, sqlstate.New(sqlstate.SerializationFailure, "could not serialize access due to concurrent update")
		}
		return now, pos, nil
	}
	return nil, pos, sqlstate.Errorf(sqlstate.UndefinedTable, "relation \"%s\" does not exist", name.Qualified())
}

// unlockSequences releases all of the session's sequence locks.
func (s *state) unlockSequences() {
	s.locks.releaseRelations()
	s.backend.Unlock(uint64(s.pid))
}
