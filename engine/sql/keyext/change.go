package keyext

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sql/pgtypes"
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

// Insert loads a row of the table, which must not contain NULL. It creates the row's key or moves it forward.
func (t Table) Insert(s Transaction, row []pgtypes.Value) error {
	return change(s, row, func(seq *engine.Sequence, key string, value int64) error {
		if t == Requests {
			return s.Changes().LoadRequest(seq, key, row[RequestColumn].Text(), value)
		}
		return s.Changes().LoadKey(seq, key, value)
	})
}

// Delete deletes a row that a scan of Keys has returned, together with the key's requests.
func Delete(s Transaction, row []pgtypes.Value) error { return change(s, row, s.Changes().DeleteKey) }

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
			WithDetail("Until COMMIT, the changes count toward the limit for the row versions of tables.").
			WithHint("Change fewer keys in one transaction, or increase --table-memory.")
	}
	return nil
}
