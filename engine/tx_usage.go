package engine

// RowUsage describes the memory that a transaction's changes to rows use, in bytes. A rollback to a savepoint
// restores all fields.
type RowUsage struct {
	// Growth is the size of the inserted rows minus the size of the deleted rows. It does not include the committed
	// rows of dropped tables; see Tx.DroppedBytes.
	Growth int64
	// Written is the size of the row versions that the transaction has written and not deleted again. It
	// includes the pending changes to keys.
	Written int64
	// discarded is the size of the row versions that the transaction has written and then deleted.
	discarded int64
}

// RowUsage returns the memory that the transaction's changes to rows use. A nil Tx has no changes.
func (t *Tx) RowUsage() RowUsage {
	if t == nil {
		return RowUsage{}
	}
	return t.usage
}

// PinnedBy returns an upper bound for the size of the row versions that the transaction has deleted since the
// savepoint s, but that s keeps in memory. It ignores committed rows, which stay in memory anyway.
func (t *Tx) PinnedBy(s *Savepoint) int64 {
	if t == nil || s == nil {
		return 0
	}
	return min(s.usage.Written, t.usage.discarded-s.usage.discarded)
}

// DroppedBytes returns the size of the committed rows of the tables that the transaction has dropped. It takes time
// in proportion to the number of changed objects.
func (t *Tx) DroppedBytes(c *Contents) (sum int64) {
	for _, w := range t.writes {
		if drop, ok := w.(*Drop); ok && drop.Key.Class == ClassRelation {
			rows, temporary := t.temp.Rows(drop.Key.OID)
			if !temporary {
				rows = c.Rows(t.database, drop.Key.OID)
			}
			sum += rows.size()
		}
	}

	return sum
}

// RollbackRows undoes the changes to rows and keys since the savepoint s, or all of them if s is nil. A failed
// transaction calls it to free their memory before the client rolls back.
func (t *Tx) RollbackRows(s *Savepoint) {
	if s == nil {
		s = &Savepoint{}
	}

	t.restoreRows(s.rows)
	t.rollbackKeys(s.keys)
	t.retired += max(0, t.usage.Written+t.usage.discarded-s.usage.Written-s.usage.discarded)
	t.usage = s.usage
}

// wrote records that the transaction has added a row version to the table r.
func (t *Tx) wrote(r *txRows, row Row) {
	size := int64(RowSize(row.Values))
	r.written += size
	t.usage.Written += size
	t.usage.Growth += size
}

// deleted records that the transaction has removed a row version from the table r.
func (t *Tx) deleted(r *txRows, row Row) {
	size := int64(RowSize(row.Values))
	t.usage.Growth -= size
	if !r.seen.Has(row) {
		t.discard(r, size)
	}
}

func (t *Tx) discard(r *txRows, size int64) {
	r.written -= size
	t.usage.Written -= size
	t.usage.discarded += size
	t.retired += size
}

// dropRows forgets the transaction's changes to a table that it has dropped.
func (t *Tx) dropRows(r *txRows) {
	t.usage.Growth -= r.now.size() - r.seen.size()
	t.discard(r, r.written)
	r.now = r.seen
	r.unshared = false
	r.dropped = true
}

// size returns Bytes. A nil Rows has none.
func (r *Rows) size() int64 {
	if r == nil {
		return 0
	}
	return r.Bytes
}

// Bytes returns the approximate memory used by the committed rows of temporary tables, and by the definitions of
// temporary objects.
func (t *Temp) Bytes() (rows, objects int64) {
	if t == nil {
		return 0, 0
	}
	return t.rowBytes, t.objectBytes
}

// Retired returns the total size in bytes of the row versions that the transaction has written and then deleted or
// rolled back. A cache that refers to old versions uses it to decide when to release them.
func (t *Tx) Retired() int64 {
	if t == nil {
		return 0
	}
	return t.retired
}

// Retired is like Tx.Retired, for the committed rows of temporary tables. The result is an upper bound.
func (t *Temp) Retired() int64 {
	if t == nil {
		return 0
	}
	return t.retired
}
