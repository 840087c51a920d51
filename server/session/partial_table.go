package session

import (
	"context"
	"slices"
	"time"

	"seqd/engine"
	"seqd/engine/sql/pgtypes"
	"seqd/engine/sql/query"
)

// A dump can contain more rows than seqd has memory for. A table then holds only some of its rows, and its largest
// key may be smaller than the keys of the missing rows. Setting a sequence from that key would produce duplicates.
//
// A table that has rejected imported rows is therefore marked as partial until it is truncated or dropped. A
// statement that reads a partial table cannot call setval (see setval_guard.go).

// markPartialTimeout limits the time that a session spends recording in the catalog that tables are missing
// imported rows.
const markPartialTimeout = 10 * time.Second

// notePartial remembers that a table has rejected an imported row. When the transaction ends, markPartial records
// this in the catalog.
func (s *state) notePartial(table engine.OID) {
	if !engine.IsTemporary(table) && !slices.Contains(s.partial, table) {
		s.partial = append(s.partial, table)
	}
}

// Refused implements query.Session. The executor calls this method when a row does not fit in table memory. The
// table is then marked as missing rows, so that its largest key is not trusted for setval.
//
// There is one exception: the session has just allocated the row's key from the table's own sequence. The sequence
// is then already past that key, so losing the row cannot lead to duplicates.
func (e evaluator) Refused(table engine.OID, value func(column int16) pgtypes.Value) {
	allocated := false
	e.s.db().OwnedSequences(table, func(seq *engine.Sequence) bool {
		m, v := e.s.sequences[seq.OID], value(seq.OwnedBy.Column)
		allocated = m != nil && m.defined && !v.IsNull() && v.Int() == m.last
		return !allocated
	})
	if !allocated {
		e.s.notePartial(table)
	}
}

// markPartial records in the catalog which tables are missing imported rows (see notePartial). It is called after
// both commit and rollback, because the rejected rows are missing in either case.
func (s *state) markPartial() {
	tables := s.partial
	s.partial = nil
	// Do not use s.interrupt, because the session may be closing.
	ctx, cancel := context.WithTimeout(context.Background(), markPartialTimeout)
	defer cancel()
	for range 3 { // Retry, because another session may be marking the same tables.
		tx := engine.Begin(s.backend.Catalog(), s.database, nil)
		db := tx.Database()
		if db == nil {
			return
		}
		for _, table := range tables {
			if _, there := db.TableByOID(table); there && !db.LacksRows(table) {
				_ = tx.Put(engine.RowsMissing(table, engine.DefaultReason)) // Cannot fail: the table exists.
			}
		}
		if !tx.Dirty() {
			return
		}
		if _, err := s.backend.Commit(ctx, uint64(s.pid), tx.Commit()); err == nil || s.backend.CatchUp(ctx) != nil {
			return
		}
	}
}

// readsPartialTable reports whether a plan reads a table that is missing some of its imported rows.
func (s *state) readsPartialTable(plan *query.Plan) bool {
	db := s.db()
	return slices.ContainsFunc(plan.Tables(), db.LacksRows)
}
