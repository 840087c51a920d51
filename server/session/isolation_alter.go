package session

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/tuple"
)

func errConcurrentAlter() error {
	return sqlstate.New(sqlstate.SerializationFailure, "could not serialize access due to concurrent ALTER TABLE")
}

// snapshotRowsReadable reports whether a table's rows in the snapshot are still valid after the ALTER TABLE statements
// that other transactions have committed. The transaction itself must not have converted or filled a column. Its other
// changes to the definition do not affect the rows.
func (s *state) snapshotRowsReadable(newest *engine.Contents, table engine.OID) bool {
	was := s.tableIn(s.tx.snapshot.Contents, table)
	committed := s.tableIn(newest, table)
	own, ok := s.db().TableByOID(table)
	switch {
	case was == own:
		return true
	case !ok || committed == nil:
		return false
	case was.Version == committed.Version:
		return true
	}

	// A definition does not show whether the rows were rewritten, because a default may have been set or dropped after
	// its column was added. It decides only if no row is left to compare.
	suspect := false
	used := make([]bool, min(len(committed.Columns), len(own.Columns)))
	for i := range used {
		used[i] = !own.Columns[i].Dropped
		switch {
		case !used[i]:
		case i >= len(was.Columns):
			if committed.Columns[i].Generated {
				return false
			}
			suspect = suspect || committed.Columns[i].MayFill()
		case own.Columns[i].Type != was.Columns[i].Type:
			return false
		}
	}

	rows := s.compareRows(newest, committed, used)
	return !rows.rewritten && (rows.kept > 0 || !suspect)
}

// tableIn returns the definition of a table in c, or nil.
func (s *state) tableIn(c *engine.Contents, table engine.OID) *engine.Table {
	db, ok := c.Catalog.DatabaseByOID(s.database)
	if !ok {
		return nil
	}

	t, _ := db.TableByOID(table)
	return t
}

// rowComparison describes what has happened to a table's rows since the snapshot.
type rowComparison struct {
	version   uint64 // Version of the table's committed definition.
	used      []bool // The columns that were compared.
	kept      int    // Number of rows that have been neither updated nor deleted.
	rewritten bool   // ALTER TABLE has changed a value in one of those rows.
}

// compareRows compares a table's rows in the snapshot with the newest ones. UPDATE gives a row a new number, so only
// ALTER TABLE can change its values while both its number and its ID stay the same.
func (s *state) compareRows(newest *engine.Contents, t *engine.Table, used []bool) rowComparison {
	then := s.tx.snapshot
	if c := then.compared[t.OID]; c.version == t.Version && slices.Equal(c.used, used) {
		return c
	}

	old := s.readRows(then.Contents, t.OID)
	now := s.readRows(newest, t.OID)
	c := rowComparison{version: t.Version, used: used, kept: old.Len()}
	old.Changes(now, func(was engine.Row) {
		if is, ok := now.Get(was.Number); ok && is.ID() == was.ID() {
			c.rewritten = c.rewritten || !tuple.Equal(was.Values, is.Values, used)
		} else {
			c.kept--
		}
	}, func(engine.Row) {})

	if then.compared == nil {
		then.compared = map[engine.OID]rowComparison{}
	}

	then.compared[t.OID] = c
	return c
}
