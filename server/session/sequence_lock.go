package session

import (
	"seqd/engine"
	"seqd/engine/sql/parser"
	"seqd/protocol/sqlstate"
)

// lock locks a sequence until the transaction ends. It returns the sequence's exact position, and
// its definition, which may have changed while the session waited. mode is the one that PostgreSQL
// would take, for pg_locks.
func (s *view) lock(name parser.RangeVar, seq *engine.Sequence, mode engine.LockModes) (*engine.Sequence, engine.Position, error) {
	if p, ok := s.private(seq.OID); ok {
		return seq, engine.Position{State: p.State}, nil
	}
	s.tx.locks = true
	defer s.limitLockWait()()
	noted := s.locks.asks(s.relationLock(seq.OID, mode.String()), engine.LockKey{}, 0)
	s.stepAside()
	pos, err := s.backend.Lock(s.interrupt, uint64(s.pid), engine.SequenceID{Database: s.database, Sequence: seq.OID})
	noted(err == nil)
	if err != nil {
		return nil, pos, s.explain(err)
	}
	s.tx.audit.stood(seq.OID, pos.State)
	if now, ok := s.db().SequenceByOID(seq.OID); ok {
		return now, pos, nil
	}
	return nil, pos, sqlstate.Errorf(sqlstate.UndefinedTable, "relation \"%s\" does not exist", name.Qualified())
}

// unlock gives back the locks on sequences, all together.
func (s *view) unlock() {
	s.locks.gaveRelations()
	s.backend.Unlock(uint64(s.pid))
}
