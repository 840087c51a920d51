package session

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/query"
	"seqd/server/sql/tuple"
)

// DDL converts only the newest rows of a table, so the rows in a snapshot must be brought up to date before they can be
// read. query.AlterRows does that for the transaction's own DDL, and this file does it for that of other transactions.

func errConcurrentAlter() error {
	return sqlstate.New(sqlstate.SerializationFailure, "could not serialize access due to concurrent ALTER TABLE").
		WithDetail("The rows in this transaction's snapshot cannot be converted to a table's current definition.").
		WithHint("Retry the transaction. If it alters the table itself, begin it with LOCK TABLE.")
}

// rowLayout holds the parts of a table's committed definition that determine what its rows store.
type rowLayout struct {
	table *engine.Table // Nil if the table does not exist.
	keys  engine.OID    // The newest unique index whose keys are stored in the rows, or 0.
}

func (s *state) layoutIn(c *engine.Contents, table engine.OID) (l rowLayout) {
	db, ok := c.Catalog.DatabaseByOID(s.database)
	if !ok {
		return l
	}

	l.table, _ = db.TableByOID(table)
	db.IndexesOf(table, func(i *engine.Index) bool {
		if i.Unique && query.CallsFunction(i) {
			l.keys = max(l.keys, i.OID)
		}
		return true
	})

	return l
}

// adaptedRows holds a table's rows in a snapshot, and the layout that they match.
type adaptedRows struct {
	rowLayout
	rows *engine.Rows
}

// snapshotRows returns a table's committed rows in the transaction's snapshot, adapted to its definition in newest.
// own is the result of the transaction's own DDL, if any.
func (s *state) snapshotRows(
	newest *engine.Contents, table engine.OID, own *engine.ConvertedSnapshot,
) (*engine.Rows, error) {
	then := s.tx.snapshot
	rows := s.readRows(then.Contents, table)
	switch {
	case own != nil && own.Lost:
		return nil, errConcurrentAlter()
	case own != nil:
		return own.Rows, nil
	case rows.Len() == 0 || newest.Catalog == then.Catalog:
		return rows, nil
	}

	was, ok := then.altered[table]
	if !ok {
		was = adaptedRows{s.layoutIn(then.Contents, table), rows}
	}

	now := adaptedRows{rowLayout: s.layoutIn(newest, table)}
	if now.table == nil {
		return nil, errConcurrentAlter()
	}
	if now.table.Version == was.table.Version && now.keys == was.keys {
		return was.rows, nil
	}

	now.rows = s.readRows(newest, table)
	if now.rows, ok = adaptRows(was, now); !ok {
		return nil, errConcurrentAlter()
	}

	if then.altered == nil {
		then.altered = map[engine.OID]adaptedRows{}
	}

	then.altered[table] = now
	return now.rows, nil
}

// adaptRows returns the rows of was in the layout of now. It returns false if DDL has changed a value in an existing
// column, or if the values of a new column are unknown.
//
// A definition does not show how a column was filled, because its default may have been set or dropped later. The rows
// that have been neither updated nor deleted show it instead.
func adaptRows(was, now adaptedRows) (*engine.Rows, bool) {
	used := make([]bool, len(was.table.Columns))
	for i := range used {
		used[i] = !now.table.Columns[i].Dropped
	}

	var superseded, later []engine.Row // The rows that only was has, and the rows that only now has.
	var fill string                    // The encoded values of the new columns.
	rewritten, filled, ok := false, 0, true
	was.rows.Changes(now.rows, func(row engine.Row) {
		is, kept := now.rows.Kept(row)
		if !kept {
			superseded = append(superseded, row)
			return
		}

		rewritten = true
		ok = ok && tuple.Equal(row.Values, is.Values, used)
		if _, tail := tuple.Cut(is.Values, len(used)); tail != "" {
			ok = ok && (filled == 0 || tail == fill)
			fill = tail
			filled++
		}
	}, func(row engine.Row) {
		if _, kept := was.rows.Kept(row); !kept {
			later = append(later, row)
		}
	})

	kept := was.rows.Len() - len(superseded)
	grown := slices.ContainsFunc(now.table.Columns[len(used):], func(c engine.Column) bool { return !c.Dropped })
	switch {
	case kept == 0 && grown && !updatedToNull(superseded, later, len(used)):
		return nil, false
	case !ok, filled > 0 && filled < kept:
		return nil, false
	case len(superseded) > 0 && !convertible(was.table, now.table, kept, filled):
		return nil, false
	case !rewritten:
		return was.rows, true
	}

	if fill != "" {
		for i, row := range superseded {
			head, _ := tuple.Cut(row.Values, len(used))
			superseded[i].Values = head + fill
		}
	}

	return now.rows.Edited(now.table.OID, later, superseded), true
}

// updatedToNull reports whether some superseded rows have later versions, and all of those are NULL after the first n
// columns. An UPDATE keeps the values that it does not assign, so the new columns are then taken to have had no
// default. Only a default that was dropped, and then overwritten with NULL in every row, looks the same.
func updatedToNull(superseded, later []engine.Row, n int) (found bool) {
	ids := make(map[uint64]bool, len(superseded))
	for _, row := range superseded {
		ids[row.ID()] = true
	}

	for _, row := range later {
		if ids[row.ID()] {
			if _, tail := tuple.Cut(row.Values, n); tail != "" {
				return false
			}
			found = true
		}
	}

	return found
}

// convertible reports whether the rows that only a snapshot has are valid for a table's new definition, once they have
// the same values in the new columns as the kept rows. filled is the number of kept rows that have such values.
func convertible(was, now *engine.Table, kept, filled int) bool {
	for i := range now.Columns {
		switch c := &now.Columns[i]; {
		case c.Dropped:
		case i < len(was.Columns):
			if !query.Widens(&was.Columns[i], c) {
				return false
			}
		case c.Generated, kept == 0 && c.MayFill():
			return false
		}
	}

	return filled != 1 // A single row does not show whether the default was constant.
}
