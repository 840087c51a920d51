package engine

import (
	"maps"
	"slices"
)

// txRows are the rows of a table that a transaction has changed, or relies on.
type txRows struct {
	seen *Rows // as the transaction found them committed; nil: there were none
	now  *Rows // as the transaction sees them
	// written tells that nobody has got now since it was forked, so that it can be changed in place.
	written bool
	// whole tells that the transaction has the table to itself: see RelyOn. Otherwise seen follows what
	// others commit.
	whole bool
	// rewritten tells that all rows are the transaction's own, as after TRUNCATE.
	rewritten bool
	// dropped reports that the transaction itself has dropped the table.
	dropped bool
}

// over returns what the transaction's changes make of other committed rows than it has seen. It returns
// false if they don't go together: a row was changed on both sides, or a number given twice.
func (r *txRows) over(table OID, committed *Rows) (rows *Rows, ok bool) {
	if r.now == r.seen {
		return committed, true
	}
	if r.written = false; committed.root() == r.seen.root() {
		return r.now, true
	}
	rows, ok = r.now.fork(table), true
	rows.origin = committed
	r.seen.Changes(committed, func(row Row) {
		ok = ok && rows.Has(row)
		rows.remove(row.Number)
	}, func(row Row) {
		_, taken := rows.Get(row.Number)
		ok = ok && !taken
		rows.add(row)
	})
	return rows, ok
}

// Rows returns the rows of a table as the transaction sees them. It returns false if the
// transaction neither changed them nor relies on them: then the newest committed ones count.
func (t *Tx) Rows(table OID) (*Rows, bool) {
	if r := t.rows[table]; r != nil {
		r.written = false
		return r.now, true
	}
	return t.temp.Rows(table)
}

// Follow makes the transaction see the newest committed rows of a table below its own changes. Whoever
// calls it has the table locked against DDL, and locks each row before it changes it. If a lock was lost,
// Follow may fail with 40001.
func (t *Tx) Follow(table OID, newest *Rows) error {
	r := t.rows[table]
	switch {
	case r == nil:
		if t.rows == nil {
			t.rows = map[OID]*txRows{}
		}
		t.rows[table] = &txRows{seen: newest, now: newest}
	case !r.whole && r.seen != newest:
		now, ok := r.over(table, newest)
		if !ok {
			return errConcurrentUpdate()
		}
		r.seen, r.now = newest, now
	}
	return nil
}

// RelyOn is Follow for a transaction that has the table to itself, by a lock. In case that the lock is
// lost, the commit is refused if the rows have changed by then.
func (t *Tx) RelyOn(table OID, newest *Rows) error {
	if IsTemporary(table) {
		newest, _ = t.temp.Rows(table)
	}
	err := t.Follow(table, newest)
	t.rows[table].whole = true
	return err
}

// Has tells whether Follow or RelyOn was called for a table, and whole whether it was RelyOn.
func (t *Tx) Has(table OID) (has, whole bool) {
	r := t.rows[table]
	return r != nil, r != nil && r.whole
}

// Rewritten tells whether the transaction has removed or rewritten all rows of a table.
func (t *Tx) Rewritten(table OID) bool { return t.rows[table] != nil && t.rows[table].rewritten }

// Over returns the rows of a table as the transaction sees them in a snapshot that has these committed ones.
func (t *Tx) Over(table OID, committed *Rows) (*Rows, error) {
	r := t.rows[table]
	if r == nil {
		return committed, nil
	}
	rows, ok := r.over(table, committed)
	if !ok {
		return nil, errConcurrentUpdate()
	}
	return rows, nil
}

// writable returns rows that may be changed in place. Follow or RelyOn must have been called before.
func (t *Tx) writable(table OID) *Rows {
	r := t.rows[table]
	if !r.written {
		r.now, r.written = r.now.fork(table), true
	}
	return r.now
}

// Insert adds a row to a table, and returns it. RelyOn must have been called for the table.
func (t *Tx) Insert(table OID, values string) Row {
	row, _ := t.Add(table, Row{Values: values})
	return row
}

// Add adds a row to a table, and returns it. A new version of a row has that row's ID as its Origin. After
// Follow the row must have a number from the leader, and Add returns false if an old row still has it.
// After RelyOn it gets the next one.
func (t *Tx) Add(table OID, row Row) (Row, bool) {
	r, x := t.writable(table), t.rows[table]
	if x.whole {
		row.Number = r.free()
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
	return row, true
}

// Rewrite gives a row other values, in its place. RelyOn must have been called for the table.
func (t *Tx) Rewrite(table OID, number uint32, values string) {
	r := t.writable(table)
	next := r.Next
	row, _ := r.Get(number)
	row.Values = values
	r.put(row)
	r.Next, t.rows[table].rewritten = next, true
}

// Recast is called before the rows of a table get columns of other types: from then on nobody compares
// them with the committed ones. RelyOn must have been called for the table.
func (t *Tx) Recast(table OID) { t.writable(table).origin = nil }

// Made tells whether the transaction itself has written a row that it sees in a table that it changes.
func (t *Tx) Made(table OID, row Row) bool { return !t.rows[table].seen.Has(row) }

// Delete removes a row. Follow or RelyOn must have been called for the table.
func (t *Tx) Delete(table OID, number uint32) { t.writable(table).remove(number) }

// Truncate removes all rows. RelyOn must have been called for the table.
func (t *Tx) Truncate(table OID) {
	r := t.writable(table)
	*r = Rows{Table: table, Next: 1, changed: true, origin: r.origin}
	t.rows[table].rewritten = true
}

// rowChanges returns what the commit does to rows, by table.
func (t *Tx) rowChanges() (list []ChangeRows) {
	for _, table := range slices.Sorted(maps.Keys(t.rows)) {
		r := t.rows[table]
		// Changes to a table that another transaction has dropped stay in the list, so that the commit fails.
		if _, there := t.Database().TableByOID(table); r.dropped || !there && r.now == r.seen || IsTemporary(table) {
			continue
		}
		c := ChangeRows{Table: table, Touch: t.redefines(table), Locked: !r.whole}
		if r.seen != nil {
			c.Expect = r.seen.Version
		}
		if c.Clear = r.whole && r.seen.Len() > 0 && r.now.Len() == 0; !c.Clear {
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
		return nil // the transaction has only read
	}
	return list
}

// redefines tells whether the transaction has changed what the rows of a table may be like: its
// columns, its constraints, its unique indexes, or the domains of columns.
func (t *Tx) redefines(table OID) bool {
	for _, w := range t.writes {
		put, ok := w.(*Put)
		if !ok {
			continue
		}
		switch o := put.Object.(type) {
		case *Table:
			if o.OID == table && put.Expect != 0 {
				return true
			}
		case *Index:
			if o.Table == table && o.Unique {
				return true
			}
		case *Type:
			if o.Domain != nil && put.Expect != 0 {
				return true
			}
		}
	}
	return false
}

// savedRows returns the rows as they are, for a savepoint.
func (t *Tx) savedRows() map[OID]txRows {
	saved := make(map[OID]txRows, len(t.rows))
	for table, r := range t.rows {
		r.written = false
		saved[table] = *r
	}
	return saved
}

// restoreRows goes back to a savepoint.
func (t *Tx) restoreRows(saved map[OID]txRows) {
	clear(t.rows)
	for table, r := range saved {
		t.rows[table] = &r
	}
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

// keepRows keeps the rows of temporary tables of a transaction that has been committed.
func (t *Temp) keepRows(changed map[OID]*txRows) {
	for table, r := range changed {
		if !IsTemporary(table) {
			continue
		}
		if t.rows == nil {
			t.rows = map[OID]*Rows{}
		}
		if r.written = false; r.now != r.seen {
			r.now.settled()
		}
		t.rows[table] = r.now
	}
}
