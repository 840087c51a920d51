package keyext

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/phrase"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

// Transaction is a session that can change keys. The changes take effect when its transaction commits.
type Transaction interface {
	Session
	// Changes returns the transaction's pending changes.
	Changes() *engine.Tx
	// Grow fails if the pending changes, and that many more bytes of rows in t, do not fit in memory.
	Grow(t *engine.Table, bytes int) error
}

// Hints for a transaction whose changes do not fit in memory.
const (
	largeChangeHint = "Change fewer keys in one transaction, or increase --table-memory."
	largeLoadHint   = largeChangeHint +
		" To restore a dump of any size, use COPY instead of INSERT, and omit --single-transaction."
	manyRequestsHint = "To delete all request IDs of a key, follow " + engine.DeleteRequestsProcedure + ". " +
		"Otherwise delete fewer in one transaction, or increase --table-memory."
)

// Insert loads a row of the table, which must not contain NULL. It creates the row's key or moves it forward.
func (t Table) Insert(s Transaction, row []pgtypes.Value) error {
	return change(s, row, largeLoadHint, func(seq *engine.Sequence, key string, value int64) error {
		if keys := AnnouncedByKey(key); keys != (engine.DumpedKeys{}) {
			if t == Keys && loadAnnouncement(s, seq, keys) {
				return nil
			}
			return CheckNotReserved(key)
		}

		// A dump's stronger lock comes first. It could deadlock with RaiseOffset if it waited while holding LoadLock.
		if err := s.KeyLoaded(t, seq, key, value); err != nil {
			return err
		}
		if err := applyOffset(s, seq, key, value); err != nil {
			return err
		}
		if t == Requests {
			return s.Changes().LoadRequest(seq, key, row[RequestColumn].Text(), value, !s.RestoringDump())
		}

		return s.Changes().LoadKey(seq, key, value)
	})
}

// loadAnnouncement handles a row of sequence_keys that announces a sequence's keys instead of holding one. It reports
// whether the row is accepted.
func loadAnnouncement(s Transaction, seq *engine.Sequence, keys engine.DumpedKeys) bool {
	// Restoring a backup suspends the keys of every plain sequence, even of one that cannot have keys, and a dump
	// announces that suspension. If the source has real keys, their rows fail.
	isIgnored := s.RestoringDump() && engine.CheckKeyed(seq) != nil
	return isIgnored || s.AnnouncementLoaded(seq, keys)
}

// InvisibleWarning returns a warning if the key or the request ID of an inserted row has an invisible character, and
// otherwise nil. A dump needs no warning, because it has the keys exactly as they were stored.
func (t Table) InvisibleWarning(s Session, row []pgtypes.Value) *sqlstate.Error {
	what := "key"
	text := row[KeyColumn].Text()
	effect := "A call without that character uses another key, which can return values that are in use."

	found := phrase.DescribeInvisible(text)
	if found == "" && t == Requests {
		what = "request ID"
		text = row[RequestColumn].Text()
		effect = "A retry without that character counts as a new request, and gets another value."
		found = phrase.DescribeInvisible(text)
	}

	if found == "" || s.LoadsPgDump() {
		return nil
	}

	return sqlstate.Warningf(sqlstate.Warning, "%s %q %s", what, text, found).
		WithDetail("The character is stored as part of the %s. %s Later rows of this statement are not checked.",
			what, effect).
		WithHint("Unless the character is intended, remove it from the data, and load the rows again.")
}

// Delete deletes a row that a scan of the table has returned. Deleting a key also deletes its requests.
func (t Table) Delete(s Transaction, row []pgtypes.Value) error {
	if t == Keys {
		return change(s, row, largeChangeHint, s.Changes().DeleteKey)
	}
	return change(s, row, manyRequestsHint, func(seq *engine.Sequence, key string, value int64) error {
		return s.Changes().DeleteRequest(seq, key, row[RequestColumn].Text(), value)
	})
}

// change checks the privileges on a row's sequence, passes the row to record, and accounts for its memory. The hint
// is for the error if that memory is not available.
func change(
	s Transaction, row []pgtypes.Value, hint string, record func(seq *engine.Sequence, key string, value int64) error,
) error {
	seq, err := s.Sequence(engine.OID(row[SequenceColumn].OID()))
	if err != nil {
		return err
	}
	if err := s.Allow(seq.OID, acl.Update); err != nil {
		return err
	}

	value := row[len(row)-1].Int() // It is the last column of both tables.
	if err := record(seq, row[KeyColumn].Text(), value); err != nil {
		return err
	}

	// The keys of a sequence count as one table of the sequence's owner.
	if err := s.Grow(&engine.Table{OID: seq.OID, Owner: seq.Owner}, 0); err != nil {
		return sqlstate.New(sqlstate.OutOfMemory, "out of memory for uncommitted changes to keys and requests").
			WithDetail("Until COMMIT, changes to sequence_keys and sequence_requests count toward table memory, like uncommitted changes to other tables.").
			WithHint("%s", hint)
	}

	return nil
}
