package session

import (
	"context"
	"slices"
	"time"

	"seqd/engine"
	"seqd/engine/sql/pgtypes"
	"seqd/engine/sql/query"
)

// A dump can be larger than the room for rows. Then some of a table's rows are here, and its greatest
// key says nothing about those that are not. A sequence that is set by it gives their keys again. So a
// table that has refused rows of elsewhere is marked, for as long as it exists or until TRUNCATE, and no
// statement that reads it can set a sequence (setval_guard.go).

// markWithin is how long a session tries to mark a table.
const markWithin = 10 * time.Second

// lacks notes that a table lacks a row.
func (s *view) lacks(table engine.OID) {
	if !engine.IsTemporary(table) && !slices.Contains(s.lacking, table) {
		s.lacking = append(s.lacking, table)
	}
}

// Refused implements query.Session. A row whose key this session has just drawn is of nowhere else.
func (e evaluator) Refused(table engine.OID, value func(column int16) pgtypes.Value) {
	drawn := false
	e.s.db().OwnedSequences(table, func(seq *engine.Sequence) bool {
		m, v := e.s.sequences[seq.OID], value(seq.OwnedBy.Column)
		drawn = m != nil && m.defined && !v.IsNull() && v.Int() == m.last
		return !drawn
	})
	if !drawn {
		e.s.lacks(table)
	}
}

// markLacking marks tables that lack rows. It is called when a transaction has ended, however it did:
// rows that were refused before a ROLLBACK are missing, too.
func (s *view) markLacking() {
	tables := s.lacking
	s.lacking = nil
	// The session may be about to end.
	ctx, cancel := context.WithTimeout(context.Background(), markWithin)
	defer cancel()
	for range 3 { // another session may mark the same tables
		tx := engine.Begin(s.backend.Catalog(), s.database, nil)
		db := tx.Database()
		if db == nil {
			return
		}
		for _, table := range tables {
			if _, there := db.TableByOID(table); there && !db.LacksRows(table) {
				_ = tx.Put(engine.RowsMissing(table)) // the table is there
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

// lacksRows tells whether one of the tables that a plan reads lacks rows.
func (s *view) lacksRows(plan *query.Plan) bool {
	db := s.db()
	return slices.ContainsFunc(plan.Tables(), db.LacksRows)
}
