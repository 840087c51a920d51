package session

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sql/keyext"
	"seqd/protocol/sqlstate"
)

// The lock on the keys of a sequence is a table lock with the sequence's OID. Unlike the lock on the sequence itself, it
// does not block nextval. Package keyext says which statements take it.

// LockKeys implements keyext.Session.
func (e evaluator) LockKeys(seq engine.OID, mode engine.LockModes) error {
	_, err := e.s.locks.Take(engine.TableTag(e.s.database, seq), mode, false)
	return err
}

// LockKeysAndSequence implements keyext.Session.
//
// No fixed order of the two locks is right. The holder of the keys may be about to call nextval, and the holder of the
// sequence may be about to load a key. The method therefore waits for the sequence first, but gives it up if it has to
// wait for the keys too.
func (e evaluator) LockKeysAndSequence(seq engine.OID) error {
	s, host := e.s, valuesHost{&e.s.state}
	if db := s.db(); db == nil || !db.HasKeysExtension() || host.Private(seq) != nil {
		return nil
	}

	if canGiveUp := !s.tx.locks; canGiveUp {
		release := host.LockBriefly(seq)

		_, err := host.Lock(seq, engine.ShareRowExclusive)
		if sqlstate.CodeOf(err) == sqlstate.UndefinedTable {
			return nil // The caller's own attempt finds that the sequence was dropped.
		}
		if err != nil {
			return err
		}

		got, err := s.locks.Take(engine.TableTag(s.database, seq), keyext.OffsetLock, true)
		if got || err != nil {
			return err
		}
		release()
	}
	return e.LockKeys(seq, keyext.OffsetLock)
}

// lockOwnKeys stands in for a lock on a table of seqd_keys, if the role must not block the other users of that table. It
// locks the keys of every sequence that the role can update. It also locks the role, whose sessions then exclude each
// other even if it has no sequence yet. If try is true, it returns false instead of waiting.
//
// It holds none of these locks while it waits for one, because a load locks its sequences in the order of its rows.
func (s *state) lockOwnKeys(role engine.OID, mode engine.LockModes, try bool) (bool, error) {
	held := s.locks.RowCount()

	for {
		busy, err := s.tryOwnKeys(role, mode)
		if err != nil || busy == engine.InvalidOID {
			return err == nil, err
		}

		s.locks.UnlockTo(held)
		if try {
			return false, nil
		}
		if _, err := s.locks.Take(engine.TableTag(s.database, busy), mode, false); err != nil {
			return false, err
		}
	}
}

// tryOwnKeys takes the locks of lockOwnKeys without waiting. It returns the first object whose lock is unavailable.
func (s *state) tryOwnKeys(role engine.OID, mode engine.LockModes) (busy engine.OID, err error) {
	if got, err := s.locks.Take(engine.TableTag(s.database, role), mode, true); !got || err != nil {
		return role, err
	}

	db, err := s.loader().RequireDatabase()
	if err != nil {
		return engine.InvalidOID, err
	}

	access := s.identity.Authority()
	for seq := range db.Sequences {
		if engine.CheckKeyed(seq) != nil || access.Has(role, acl.Sequence, seq.Owner, seq.ACL, acl.Update) == 0 {
			continue
		}
		if got, err := s.locks.Take(engine.TableTag(s.database, seq.OID), mode, true); !got || err != nil {
			return seq.OID, err
		}
	}
	return engine.InvalidOID, nil
}
