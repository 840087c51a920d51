package engine

import (
	"maps"
	"slices"
)

// txRows is the state that a transaction keeps for one table. It exists for each table whose rows the transaction
// has changed or depends on.
type txRows struct {
	table OID
	seen  *Rows // the committed rows on which the changes are based; nil if there were none
	now   *Rows // the rows including the transaction's changes
	// unshared is set if nothing else refers to the rows in txRows.now, so that they can be modified in place. It
	// is cleared when those rows are returned to a caller or saved in a savepoint.
	unshared bool
	// exclusive is set if the transaction has locked the whole table (see Tx.RelyOn). Otherwise other transactions
	// can commit changes to the table, and Tx.Follow updates txRows.seen to include them.
	exclusive bool
	// snapshot is set once the transaction has changed the table in a way that the rows in its snapshot do not reflect.
	snapshot *ConvertedSnapshot
	// truncations is the number of times that the transaction has truncated the table.
	truncations int
	// dropped is set if the transaction itself has dropped the table.
	dropped bool
	// written is this table's part of RowUsage.Written.
	written int64
	// unsaved is set if the table is listed in Tx.unsaved.
	unsaved bool
}

// over rebases the transaction's changes onto the given committed rows and returns the result. It returns false on
// a conflict with a committed transaction. Two transactions conflict if they changed the same row or used the same
// row number.
func (r *txRows) over(table OID, committed *Rows) (rows *Rows, ok bool) {
	if r.now == r.seen {
		return committed, true
	}

	r.unshared = false
	if committed.root() == r.seen.root() {
		return r.now, true
	}

	rows = r.now.fork(table)
	ok = true
	if !r.exclusive || rows.origin != nil { // See Tx.Recast.
		rows.origin = committed.Committed()
	}

	r.seen.Changes(committed, func(row Row) {
		_, kept := rows.Kept(row)
		ok = ok && kept
		rows.remove(row.Number)
	}, func(row Row) {
		_, taken := rows.Get(row.Number)
		ok = ok && !taken
		rows.add(row)
	})

	return rows, ok
}

// Rows returns the rows of a table as the transaction sees them. It returns false if the transaction neither
// changed the rows nor depends on them. The caller must then use the committed rows.
func (t *Tx) Rows(table OID) (*Rows, bool) {
	if r := t.rows[table]; r != nil {
		r.unshared = false
		return r.now, true
	}
	return t.temp.Rows(table)
}

// Follow rebases the transaction's changes to a table onto the newest committed rows. The caller must hold a lock
// that blocks DDL on the table, and must lock each row before changing it. If a lock was lost, Follow can fail with
// 40001 (serialization_failure).
func (t *Tx) Follow(table OID, newest *Rows) error {
	r := t.rows[table]
	switch {
	case r == nil:
		if t.rows == nil {
			t.rows = map[OID]*txRows{}
		}
		t.rows[table] = &txRows{table: table, seen: newest, now: newest}
		t.modify(table)
	case !r.exclusive && r.seen != newest:
		now, ok := r.over(table, newest)
		if !ok {
			return ErrConcurrentUpdate()
		}
		t.modify(table)
		r.seen = newest
		r.now = now
	}

	return nil
}

// RelyOn is like Tx.Follow, but for a transaction that has locked the whole table against other writers. The lock
// can be lost, so as a safeguard the commit is rejected if the table's rows have changed in the meantime.
func (t *Tx) RelyOn(table OID, newest *Rows) error {
	if IsTemporary(table) {
		newest, _ = t.temp.Rows(table)
	}
	err := t.Follow(table, newest)
	t.modify(table).exclusive = true
	return err
}

// Has reports whether the transaction tracks the rows of a table, that is, whether Tx.Follow or Tx.RelyOn was
// called for it. The second result is true if Tx.RelyOn was called.
func (t *Tx) Has(table OID) (has, exclusive bool) {
	r := t.rows[table]
	return r != nil, r != nil && r.exclusive
}

// Over applies the transaction's changes to a table on top of the given committed rows, which can come from any
// snapshot, and returns the result.
func (t *Tx) Over(table OID, committed *Rows) (*Rows, error) {
	r := t.rows[table]
	if r == nil {
		return committed, nil
	}

	rows, ok := r.over(table, committed)
	if !ok {
		return nil, ErrConcurrentUpdate()
	}

	return rows, nil
}

// writable returns the table's rows in a form that can be modified in place. Tx.Follow or Tx.RelyOn must have been
// called for the table.
func (t *Tx) writable(table OID) *Rows {
	r := t.modify(table)
	if !r.unshared {
		r.now = r.now.fork(table)
		r.unshared = true
	}
	return r.now
}

// Insert adds a row with the given values to a table and returns it. RelyOn must have been called for the table.
func (t *Tx) Insert(table OID, values string) Row {
	row, _ := t.Add(table, Row{Values: values})
	return row
}

// Add adds a row to a table and returns the stored row. For a new version of an existing row, row.Origin must be
// the existing row's ID.
//
// The row's number depends on what the transaction locks:
//
//   - Individual rows (Tx.Follow): row.Number must be a number that the leader allocated. Add returns false if an
//     older row still uses it.
//   - The whole table (Tx.RelyOn): Add assigns the next free number itself.
func (t *Tx) Add(table OID, row Row) (Row, bool) {
	r := t.writable(table)
	x := t.rows[table]
	if x.exclusive {
		row.Number = r.freeNumber()
	} else {
		_, own := r.Get(row.Number)
		if _, committed := x.seen.Get(row.Number); own || committed || !isNumber(row.Number) {
			return row, false
		}
	}

	if row.Origin == 0 && x.seen != nil && x.seen.Version != 0 {
		row.Origin = x.seen.Version<<32 | uint64(row.Number)
	}

	r.add(row)
	t.wrote(x, row)
	return row, true
}

// Rewrite replaces the values of a row without changing its number. RelyOn must have been called for the table.
func (t *Tx) Rewrite(table OID, number uint32, values string) {
	r := t.writable(table)
	next := r.Next
	row, _ := r.Get(number)
	t.deleted(t.rows[table], row)
	row.Values = values
	r.put(row)
	t.wrote(t.rows[table], row)
	r.Next = next
}

// Recast must be called before a table's column types change. The committed rows still use the old types, so they
// must not be compared with the new rows. Recast prevents that by making Rows.Committed return nil. RelyOn must
// have been called for the table.
func (t *Tx) Recast(table OID) { t.writable(table).origin = nil }

// ConvertedSnapshot replaces the rows of a table in the snapshot of a transaction that has altered or truncated it.
type ConvertedSnapshot struct {
	// Rows are the rows to pass to Tx.Over. Rows that another transaction has updated or deleted since the snapshot
	// match the table's new definition. The others are as committed, because Tx.Over replaces them.
	Rows *Rows
	// Lost is set if the snapshot could not be converted, so that the transaction can no longer read the table.
	Lost bool
}

// ConvertSnapshot replaces the rows of a table in the transaction's snapshot. A rollback to a savepoint undoes that.
// RelyOn must have been called for the table.
func (t *Tx) ConvertSnapshot(table OID, s ConvertedSnapshot) { t.modify(table).snapshot = &s }

// ConvertedSnapshot returns the replacement for a table's rows in the snapshot, or nil if there is none. t may be nil.
func (t *Tx) ConvertedSnapshot(table OID) *ConvertedSnapshot {
	if t == nil || t.rows[table] == nil {
		return nil
	}
	return t.rows[table].snapshot
}

// Made reports whether the transaction itself wrote the given row. The row must be visible to the transaction, and
// Tx.Follow or Tx.RelyOn must have been called for the table.
func (t *Tx) Made(table OID, row Row) bool { return !t.rows[table].seen.Has(row) }

// Delete removes a row. Tx.Follow or Tx.RelyOn must have been called for the table.
func (t *Tx) Delete(table OID, number uint32) {
	r := t.writable(table)
	if row, ok := r.Get(number); ok {
		r.remove(number)
		t.deleted(t.rows[table], row)
	}
}

// Truncate removes all rows, including those in the snapshot. RelyOn must have been called for the table.
func (t *Tx) Truncate(table OID) {
	r := t.writable(table)
	t.usage.Growth -= r.Bytes
	t.discard(t.rows[table], t.rows[table].written)
	*r = Rows{Table: table, Next: r.Next, changed: true, origin: r.origin} // A row number is also its xmin.
	t.ConvertSnapshot(table, ConvertedSnapshot{Rows: t.rows[table].seen})
	t.rows[table].truncations++
}

// CreatedOrTruncated reports whether the transaction has created or truncated a table after the savepoint since. A
// nil savepoint means the start of the transaction.
func (t *Tx) CreatedOrTruncated(table OID, since *Savepoint) bool {
	if since == nil {
		since = &Savepoint{view: t.Base()}
	}

	if r := t.rows[table]; r != nil && r.truncations > 0 {
		if then, ok := denseGet(since.rows, table); !ok || r.truncations > then.truncations {
			return true
		}
	}

	db, ok := since.view.DatabaseByOID(t.database)
	if ok {
		_, ok = db.TableByOID(table)
	}

	return !ok
}

// rowChanges returns the row changes to commit, ordered by table OID.
func (t *Tx) rowChanges() (list []ChangeRows) {
	if len(t.rows) == 0 {
		return nil
	}

	redefined, all := t.redefined()
	for _, table := range slices.Sorted(maps.Keys(t.rows)) {
		r := t.rows[table]
		// Skip temporary tables and tables that this transaction dropped. If another transaction dropped the table,
		// skip it only if this transaction did not change its rows. Otherwise the changes must stay in the list, so
		// that the commit fails.
		if _, there := t.Database().TableByOID(table); r.dropped || (!there && r.now == r.seen) || IsTemporary(table) {
			continue
		}

		c := ChangeRows{Table: table, Touch: all || redefined[table], Locked: !r.exclusive}
		if r.seen != nil {
			c.Expect = r.seen.Version
		}

		c.Clear = r.exclusive && r.seen.Len() > 0 && r.now.Len() == 0
		if !c.Clear {
			r.seen.Changes(r.now,
				func(row Row) { c.Delete = append(c.Delete, row.Number) },
				func(row Row) { c.Put = append(c.Put, row) })
		}

		c.Touch = c.Touch || c.Clear || len(c.Delete)+len(c.Put) > 0
		if c.Touch && r.seen != nil {
			c.Relied = r.seen.Relied
		}

		list = append(list, c)
	}

	if t.live == 0 && !slices.ContainsFunc(list, func(c ChangeRows) bool { return c.Touch }) {
		return nil // read-only transaction
	}

	return list
}

// redefined returns the tables for which the transaction may have changed the rules that rows must satisfy: their
// columns, constraints or unique indexes. If it has altered a domain, all is true, because any table can use it.
func (t *Tx) redefined() (tables map[OID]bool, all bool) {
	if t.live == 0 {
		return nil, false
	}

	tables = map[OID]bool{}
	for _, w := range t.writes {
		put, ok := w.(*Put)
		if !ok {
			continue
		}

		switch o := put.Object.(type) {
		case *Table:
			tables[o.OID] = tables[o.OID] || put.Expect != 0
		case *Index:
			tables[o.Table] = tables[o.Table] || o.Unique
		case *Type:
			all = all || (o.Domain != nil && put.Expect != 0)
		}
	}

	return tables, all
}

// modify returns the state of a table, and records that the next savepoint must copy it. It must be called before
// any field other than txRows.unshared changes.
func (t *Tx) modify(table OID) *txRows {
	r := t.rows[table]
	if !r.unsaved {
		r.unsaved = true
		t.unsaved = append(t.unsaved, table)
	}
	return r
}

// savedRows returns the transaction's row state for a savepoint. It copies only the tables that have changed since
// the previous savepoint, and shares the others with it.
func (t *Tx) savedRows() dense[*txRows] {
	for _, table := range t.unsaved {
		r := t.rows[table]
		r.unshared = false
		r.unsaved = false
		densePut(&t.saved, table, new(*r))
	}

	t.lastSaved, t.unsaved, t.saved = len(t.unsaved), t.unsaved[:0], denseFork(t.saved)
	return t.saved
}

// restoreRows restores the row state saved by savedRows.
func (t *Tx) restoreRows(saved dense[*txRows]) {
	restore := func(table OID) {
		if r, ok := denseGet(saved, table); ok {
			t.rows[table] = new(*r)
		} else {
			delete(t.rows, table)
		}
	}

	for _, table := range t.unsaved {
		restore(table)
	}

	changed := func(r *txRows) { restore(r.table) }
	differences(t.saved.root, saved.root, func(a, b *txRows) bool { return a == b }, changed, changed)
	t.saved = saved
	t.unsaved = t.unsaved[:0]
}

// Rows returns the rows of a temporary table. It returns false if the table is not temporary.
func (t *Temp) Rows(table OID) (*Rows, bool) {
	if !IsTemporary(table) {
		return nil, false
	}
	if t == nil {
		return nil, true
	}

	return t.rows[table], true
}

// keepRows saves a committed transaction's changes to the rows of temporary tables.
func (t *Temp) keepRows(changed map[OID]*txRows) {
	for table, r := range changed {
		if !IsTemporary(table) || r.dropped {
			continue
		}
		if t.rows == nil {
			t.rows = map[OID]*Rows{}
		}

		r.unshared = false
		if r.now != r.seen {
			r.now.markCommitted()
		}

		t.rowBytes += r.now.size() - t.rows[table].size()
		t.rows[table] = r.now
	}
}

// Peek is like Tx.Rows, but the result is valid only until the transaction next changes the table. That change can
// then modify the rows in place instead of copying them.
func (t *Tx) Peek(table OID) *Rows {
	if r := t.rows[table]; r != nil {
		return r.now
	}
	rows, _ := t.temp.Rows(table)
	return rows
}

// RowsView holds a transaction's changes to rows as of one moment. Later changes and rollbacks do not affect it.
// The zero RowsView has no changes.
type RowsView struct{ rows dense[*txRows] }

// RowsView returns the current state of the transaction's changes to rows. t may be nil.
func (t *Tx) RowsView() RowsView {
	if t == nil {
		return RowsView{}
	}
	return RowsView{t.savedRows()}
}

// ConvertedSnapshot is like Tx.ConvertedSnapshot.
func (v RowsView) ConvertedSnapshot(table OID) *ConvertedSnapshot {
	if r, ok := denseGet(v.rows, table); ok {
		return r.snapshot
	}
	return nil
}

// Over is like Tx.Over. The changes to a temporary table replace the committed rows.
func (v RowsView) Over(table OID, committed *Rows) (*Rows, error) {
	r, changed := denseGet(v.rows, table)
	switch {
	case !changed:
		return committed, nil
	case IsTemporary(table):
		return r.now, nil
	}

	rows, ok := r.over(table, committed)
	if !ok {
		return nil, ErrConcurrentUpdate()
	}

	return rows, nil
}
