package keyext

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence"
	"seqd/engine/sql/pgtypes"
	"seqd/protocol/invisible"
	"seqd/protocol/sqlstate"
)

// Transaction is a session that can change keys. The changes take effect when its transaction commits.
type Transaction interface {
	Session
	// Changes returns the transaction's pending changes.
	Changes() *engine.Tx
	// Grow fails if the pending changes, and that many more bytes of rows in t, do not fit in memory.
	Grow(t *engine.Table, bytes int) error
}

// The lock modes for the keys of a sequence. Loads and deletions run concurrently with each other. A statement that resumes
// the keys, or that changes the key offset or its meaning, runs alone. Allocations take no lock.
//
// Invariant: a transaction whose changes depend on the key offset reads it under one of these locks, so the offset is
// still the same when the transaction commits.
const (
	LoadLock   = engine.RowExclusive
	OffsetLock = engine.ShareRowExclusive
)

// Insert loads a row of the table, which must not contain NULL. It creates the row's key or moves it forward.
func (t Table) Insert(s Transaction, row []pgtypes.Value) error {
	return change(s, row, func(seq *engine.Sequence, key string, value int64) error {
		if keys := AnnouncedByKey(key); keys != (engine.DumpedKeys{}) {
			if t == Keys && s.RestoringDump() && engine.CheckKeyed(seq) != nil {
				return nil // A restore suspends the keys of every plain sequence. If the source has real keys, their rows fail.
			}
			if t == Keys && s.AnnouncementLoaded(seq, keys) {
				return nil
			}
			return CheckNotReserved(key)
		}
		// A dump's stronger lock comes first. It could deadlock with RaiseOffset if it waited while holding LoadLock.
		if err := s.KeyLoaded(t, seq, key, value); err != nil {
			return err
		}
		if err := applySkip(s, seq.OID, key, value); err != nil {
			return err
		}
		if t == Requests {
			return s.Changes().LoadRequest(seq, key, row[RequestColumn].Text(), value, !s.RestoringDump())
		}
		return s.Changes().LoadKey(seq, key, value)
	})
}

// InvisibleWarning returns a warning if the key or the request ID of an inserted row has an invisible character, and
// otherwise nil. A dump needs no warning, because it has the keys exactly as they were stored.
func (t Table) InvisibleWarning(s Session, row []pgtypes.Value) *sqlstate.Error {
	what, text := "key", row[KeyColumn].Text()
	effect := "A call without that character uses another key, which can return values that are in use."
	found := invisible.Describe(text)
	if found == "" && t == Requests {
		what, text = "request ID", row[RequestColumn].Text()
		effect = "A retry without that character counts as a new request, and gets another value."
		found = invisible.Describe(text)
	}
	if found == "" || s.LoadsPgDump() {
		return nil
	}
	return sqlstate.Warningf(sqlstate.Warning, "%s %q %s", what, text, found).
		WithDetail("The character is stored as part of the %s. %s Later rows of this statement are not checked.", what, effect).
		WithHint("Unless the character is intended, remove it from the data, and load the rows again.")
}

// applySkip keeps a row from moving an absent key backward. After seqd.resume_keys has skipped values, an absent key
// starts after those values, because lost log entries may have allocated them.
func applySkip(s Transaction, oid engine.OID, key string, value int64) error {
	offset, err := lockOffset(s, oid)
	if err != nil || offset == 0 {
		return err
	}

	seq, err := s.Sequence(oid) // The offset counts in the definition that the previous holder of the lock has left.
	if err != nil || seq.Params.Cycle {
		return err
	}

	skipped, within := withinOffset(seq.Params, offset, value)
	if !within {
		return nil
	}
	set, err := s.Counters(seq.OID)
	if _, exists := set.Get(key); err != nil || exists {
		return err
	}
	return s.Changes().LoadKey(seq, key, skipped)
}

// withinOffset returns the last value that an offset skips, and reports whether a key's value comes before it.
func withinOffset(p sequence.Params, offset uint64, value int64) (skipped int64, within bool) {
	skipped = sequence.Skip(p, sequence.State{LastValue: p.Start}, offset).LastValue
	return skipped, value != skipped && (value < skipped) == (p.Increment > 0)
}

// RaiseOffset applies the offset from a dump. It also moves the existing keys past the offset, because they may be
// older copies of keys that the source has lost.
func RaiseOffset(s Transaction, seq *engine.Sequence, offset uint64) error {
	if err := s.LockKeys(seq.OID, OffsetLock); err != nil {
		return err
	}

	set, err := s.Counters(seq.OID)
	if err != nil {
		return err
	}
	if set.Len() > 0 && set.Offset() < offset && !seq.Params.Cycle {
		for key, value := range set.All {
			if skipped, within := withinOffset(seq.Params, offset, value); within {
				if err := s.Changes().LoadKey(seq, key, skipped); err != nil {
					return err
				}
			}
		}
	}
	return s.Changes().RaiseKeyOffset(seq, offset)
}

// RestoreKept gives a sequence back the key offset and the suspension that it had when the extension was dropped.
func RestoreKept(s Transaction, seq *engine.Sequence, kept engine.DumpedKeys) error {
	tx := s.Changes()

	if kept.Offset != 0 {
		if err := RaiseOffset(s, seq, kept.Offset); err != nil {
			return err
		}

		set, err := s.Counters(seq.OID)
		if err != nil {
			return err
		}
		tx.NoteKeyOffset(seq.OID, max(set.Offset(), kept.Offset)) // It applies to the transaction's own loads too.
	}

	if kept.Suspended {
		return tx.SuspendKeys(seq)
	}
	return nil
}

// lockOffset takes LoadLock, and returns the number of values that an absent key skips.
func lockOffset(s Transaction, seq engine.OID) (uint64, error) {
	if offset, locked := s.Changes().KeyOffset(seq); locked {
		return offset, nil
	}

	if err := s.LockKeys(seq, LoadLock); err != nil {
		return 0, err
	}

	set, err := s.Counters(seq)
	if err != nil {
		return 0, err
	}

	s.Changes().NoteKeyOffset(seq, set.Offset())
	offset, _ := s.Changes().KeyOffset(seq)
	return offset, nil
}

// Delete deletes a row that a scan of the table has returned. Deleting a key also deletes its requests.
func (t Table) Delete(s Transaction, row []pgtypes.Value) error {
	return change(s, row, func(seq *engine.Sequence, key string, value int64) error {
		if err := s.LockKeys(seq.OID, LoadLock); err != nil {
			return err
		}

		if t == Keys {
			return s.Changes().DeleteKey(seq, key, value)
		}
		return s.Changes().DeleteRequest(seq, key, row[RequestColumn].Text(), value)
	})
}

// change checks the privileges on a row's sequence, passes the row to record, and accounts for its memory.
func change(s Transaction, row []pgtypes.Value, record func(seq *engine.Sequence, key string, value int64) error) error {
	seq, err := s.Sequence(engine.OID(row[SequenceColumn].OID()))
	if err != nil {
		return err
	}
	if err := s.Allow(seq.OID, acl.Update); err != nil {
		return err
	}
	if err := record(seq, row[KeyColumn].Text(), row[len(row)-1].Int()); err != nil {
		return err
	}
	// The keys of a sequence count as one table of the sequence's owner.
	if err := s.Grow(&engine.Table{OID: seq.OID, Owner: seq.Owner}, 0); err != nil {
		return sqlstate.New(sqlstate.OutOfMemory, "out of memory for uncommitted changes to keys and requests").
			WithDetail("Until COMMIT, changes to sequence_keys and sequence_requests count toward table memory, like uncommitted changes to other tables.").
			WithHint("Change fewer keys in one transaction, or increase --table-memory. " +
				"To restore a dump of any size, use COPY instead of INSERT, and omit --single-transaction.")
	}
	return nil
}
