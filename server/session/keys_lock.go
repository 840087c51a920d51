package session

import (
	"maps"
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/session/keyload"
	"seqd/server/sql/keyext"
)

// The lock on the keys of a sequence is a table lock with the sequence's OID. Unlike the lock on the sequence itself,
// it does not block nextval. Package keyext says which statements take it.

// LockKeys implements keyext.Session.
func (e evaluator) LockKeys(seq engine.OID, mode engine.LockModes) error {
	_, err := e.s.lockKeys(seq, mode, false /* try */)
	return err
}

// lockKeys locks the keys of a sequence. If try is true, it returns false instead of waiting.
func (s *state) lockKeys(seq engine.OID, mode engine.LockModes, try bool) (bool, error) {
	return s.locks.Take(engine.TableTag(s.database, seq), mode, try)
}

// LockKeysAndSequence implements keyext.Session. Despite its name, it does not always lock, so the caller must still
// take the locks that it needs. There are three cases:
//   - If the extension is not installed, the position is private or the sequence has been dropped, it locks nothing.
//   - If the transaction already holds the lock of any sequence, it only waits until the keys can be locked.
//   - Otherwise it locks the sequence, and takes keyext.IntentLock on its keys.
//
// No fixed order of the two locks is right. The holder of the keys may be about to call nextval, and the holder of the
// sequence may be about to skip its keys. The method therefore holds neither lock while it waits for the other.
//
// If the statement alters the sequence, locking it includes the wait for its users.
func (e evaluator) LockKeysAndSequence(seq engine.OID, alters bool) error {
	s := e.s
	host := valuesHost{&s.state}
	if db := s.db(); db == nil || !db.HasKeysExtension() || host.Private(seq) != nil {
		return nil
	}

	// The loop below releases the sequence whenever it must wait for the keys. Sequence locks can be released only all
	// at once, so a transaction that already holds one cannot use the loop.
	if s.tx.locks {
		return s.awaitKeys(seq)
	}

	for {
		release := host.PrepareUnlock(seq) // This only prepares the release.
		held := s.locks.RowCount()
		if alters {
			if err := s.awaitUsers(seq, engine.ShareRowExclusive); err != nil {
				return err
			}
		}

		_, err := host.Lock(seq, engine.ShareRowExclusive)
		if sqlstate.CodeOf(err) == sqlstate.UndefinedTable {
			return nil // The caller's own attempt finds that the sequence was dropped.
		}
		if err != nil {
			return err
		}

		if got, err := s.lockKeys(seq, keyext.IntentLock, true /* try */); got || err != nil {
			return err
		}

		release()
		s.locks.GiveUp(held)
		if err := s.awaitKeys(seq); err != nil {
			return err
		}
	}
}

// awaitKeys waits until no other transaction is changing the key offset of a sequence. It keeps no lock.
func (s *state) awaitKeys(seq engine.OID) error {
	defer s.locks.UnlockTo(s.locks.RowCount())

	_, err := s.lockKeys(seq, keyext.IntentLock, false /* try */)
	return err
}

// lockChangedKeys locks the keys of every sequence whose keys the transaction is about to commit. Taking the lock also
// applies the current key offset to the keys that the transaction has loaded (see keyext.Lock). It warns if
// those loads only repeat restored values.
func (s *Session) lockChangedKeys() error {
	if len(s.tx.overlay.KeyChanges()) == 0 {
		return nil
	}

	sequences := slices.Sorted(maps.Keys(s.tx.overlay.ChangedKeys()))
	if _, err := s.lockAllKeys(sequences, keyext.LoadLock, false /* try */); err != nil {
		return err
	}

	for _, seq := range sequences {
		if err := keyext.Lock(s.evaluator(), seq, keyext.LoadLock); err != nil {
			return err
		}
		if err := keyload.CheckReload(s.loader(), seq); err != nil {
			return err
		}
	}

	return nil
}

// lockOwnKeys stands in for a lock on a table of seqd_keys, if the role must not block the other users of that table.
// It locks the keys of every sequence that the role can update. It also locks the role, so that the role's sessions
// exclude each other even if it has no sequence yet. If try is true, it returns false instead of waiting.
func (s *state) lockOwnKeys(role engine.OID, mode engine.LockModes, try bool) (bool, error) {
	db, err := s.loader().RequireDatabase()
	if err != nil {
		return false, err
	}

	objects := []engine.OID{role}
	access := s.identity.Authority()
	for seq := range db.Sequences {
		canHaveKeys := engine.CheckKeyed(seq) == nil
		if canHaveKeys && access.Has(role, acl.Sequence, seq.Owner, seq.ACL, acl.Update) != 0 {
			objects = append(objects, seq.OID)
		}
	}

	return s.lockAllKeys(objects, mode, try)
}

// lockAllKeys locks the keys of several sequences. If try is true, it returns false instead of waiting.
// Other statements take these locks in the order of the rows that they process, so no fixed order prevents a deadlock.
func (s *state) lockAllKeys(sequences []engine.OID, mode engine.LockModes, try bool) (bool, error) {
	locks := make([]engine.Lock, len(sequences))
	for i, seq := range sequences {
		locks[i] = engine.Lock{Tag: engine.TableTag(s.database, seq), Modes: mode}
	}

	unavailable, err := s.locks.TakeAll(locks, s.locks.RowCount(), try)
	return unavailable == nil && err == nil, err
}
