package query

import (
	"bytes"
	"encoding/binary"
	"hash/fnv"
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// Transactions cannot see each other's uncommitted rows. A transaction that adds a key to a unique index therefore
// locks the key, and then searches for it in the newest rows. If it finds the key, it waits for any transaction that
// may be deleting or updating that row.

// duplicate is a row that violated a deferrable unique constraint when it was written, and must be checked again.
type duplicate struct {
	t      *changedTable
	k      *indexKey
	number uint32
}

func (t *changedTable) deferrable(k *indexKey) bool {
	constraint := t.rel.t.ConstraintOf(k.index.OID)
	return constraint != nil && constraint.Deferrable
}

// admit checks the key of the row in the table's frame against a unique index. replaced and old are as for write.
// It returns true if another row has the key and the constraint is deferrable, so the key must be checked again.
func (c *changes) admit(t *changedTable, key rowKey, replaced engine.Row, old []value) (later bool, err error) {
	if key.bytes == nil {
		return false, nil
	}

	k := key.indexKey
	had, err := t.previousKey(k, replaced, old)
	if err != nil {
		return false, err
	}

	kept := bytes.Equal(key.bytes, had) // If so, the row lock already protects the key.
	if t.deferrable(k) {
		if !kept {
			if err := c.lockKey(key); err != nil {
				return false, err
			}
		}

		// An unchanged key needs a check only if this transaction wrote the previous version, which may have had a
		// pending check.
		now, found, err := c.havingUnique(t, k, key.bytes)
		return len(found) > 0 && !(kept && now.Committed.Has(replaced)), err
	}

	if kept {
		return false, nil
	}

	_, taken, err := c.claim(t, key, engine.AwaitingWriter)
	if taken {
		err = c.violated(t, key)
	}

	return false, err
}

// lockKey locks a key of a unique index.
func (c *changes) lockKey(k rowKey) error {
	key, err := k.lockForm(c.execution, k.values)
	if err != nil {
		return err
	}

	h := fnv.New64a() // All nodes must compute the same hash.
	h.Write(binary.BigEndian.AppendUint32(nil, uint32(k.index.OID)))

	for chunk := range slices.Chunk(key, meter.ChunkSize) {
		if err := c.Meter().Check(len(chunk)); err != nil {
			return err
		}
		h.Write(chunk)
	}

	_, err = c.RowLocks().LockWithin(k.rel.t.OID, engine.LockUnique, h.Sum64(), engine.Exclusive, false)
	return err
}

// having returns the newest rows of a table, and the numbers of the rows that have the given key.
func (c *changes) having(k *indexKey, key []byte) (Seen, []uint32, error) {
	now, err := c.Newest(k.rel.t.OID)
	if err != nil {
		return now, nil, err
	}
	if t := c.tables[k.rel.t.OID]; t != nil {
		t.batch.start(now, c.running.writes)
	}

	found, err := c.live.Indexes().find(c.live, k, now.Rows, key)
	return now, found, err
}

// claim locks the key of the row in the table's frame. If another row has the key, claim locks that row in the given
// modes instead, and returns it.
func (c *changes) claim(t *changedTable, k rowKey, modes engine.LockModes) (row engine.Row, taken bool, err error) {
	before := c.RowLocks().RowCount()
	hasKey, hasRow := false, uint64(0) // The locks held so far.
	for {
		now, found, err := c.havingUnique(t, k.indexKey, k.bytes)
		if err != nil || (len(found) == 0 && hasKey) {
			return row, false, err
		}

		if len(found) == 0 {
			c.RowLocks().UnlockTo(before)
			hasKey = true
			hasRow = 0
			err = c.lockKey(k)
			if err == nil && c.unchanged(t, now.Committed) {
				return row, false, nil
			}
		} else {
			row, _ = now.Rows.Get(found[0])
			if row.ID() == hasRow || !now.Committed.Has(row) {
				return row, true, nil
			}
			c.RowLocks().UnlockTo(before)
			hasKey = false
			hasRow = row.ID()
			_, err = k.rel.lock(c, row, rowLock{modes: modes})
		}

		if err != nil {
			return row, false, err
		}
	}
}

// unchanged reports whether committed is still the newest committed version of a table.
func (c *changes) unchanged(t *changedTable, committed *engine.Rows) bool {
	now, err := c.Peek(t.rel.t.OID)
	return err == nil && now.Committed == committed
}

// violated returns the error for a duplicate key in the row in the table's frame. If a serializable transaction
// searched for the key earlier and did not find it, the error is a serialization failure, so that the client retries.
func (c *changes) violated(t *changedTable, k rowKey) error {
	if _, reads := c.Repeatable(); reads != nil {
		table := t.rel.t.OID
		then, err := c.Visible(table)
		if err != nil {
			return err
		}

		now, found, err := c.having(k.indexKey, k.bytes)
		if err != nil {
			return err
		}

		for _, number := range found {
			if row, _ := now.Rows.Get(number); !then.Rows.Has(row) {
				if err := reads.Check(c.live, table, then.Committed, now.Committed); err != nil {
					return err
				}
			}
		}

		reads.note(table, k.indexKey, k.bytes)
	}

	err := sqlstate.Errorf(sqlstate.UniqueViolation,
		"duplicate key value violates unique constraint \"%s\"", k.index.Name)
	if k.readable(t.f.execution) {
		err = err.WithDetail("Key %s already exists.", k.describe(t.f))
	}

	err.Constraint = k.index.Name
	err.Routine = sqlstate.CheckUnique
	return t.of(t.f.Session, err)
}

// again rechecks a duplicate, and returns an error if another row still has the same key.
func (c *changes) again(d duplicate) error {
	if there, err := d.t.get(d.number); !there || err != nil {
		return err
	}

	key, err := d.t.keyOf(d.k)
	if key.bytes == nil || err != nil {
		return err
	}

	now, found, err := c.having(d.k, key.bytes)
	for _, number := range found {
		if row, _ := now.Rows.Get(number); err == nil && now.Committed.Has(row) {
			_, err = d.t.rel.lock(c, row, rowLock{modes: engine.AwaitingWriter})
		}
	}

	if err == nil {
		_, found, err = c.having(d.k, key.bytes)
	}
	if err == nil && len(found) > 1 {
		err = c.violated(d.t, key)
	}

	return err
}

// mustSee returns a serialization failure if the isolation level is above READ COMMITTED and one of the rows is not in
// the transaction's snapshot.
func (c *changes) mustSee(table engine.OID, rows ...engine.Row) error {
	if repeatable, _ := c.Repeatable(); !repeatable {
		return nil
	}

	seen, err := c.Visible(table)
	if err == nil && slices.ContainsFunc(rows, func(row engine.Row) bool { return !seen.Rows.Has(row) }) {
		err = errConcurrent("update")
	}

	return err
}
