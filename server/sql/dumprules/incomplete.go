package dumprules

import (
	"fmt"
	"slices"

	"seqd/engine"
)

// These are the reasons of RowsMissing markers for rows that were lost to an error, which the client has received.
const (
	RejectedRows   = "rows of a dump were rejected" // The SQLSTATE follows.
	RolledBackRows = "rows of a dump were rolled back because their transaction failed"
)

// Tables answers questions about the tables of one database, as a session sees them.
type Tables struct {
	DB *engine.Database
	// Rows returns the rows of a table.
	Rows func(table engine.OID) *engine.Rows
	// Pending holds the reasons of RowsMissing markers that the session has not stored yet.
	Pending map[engine.OID]string
}

// HadRows reports whether a table has ever had a row, or counts as such a table.
func (ts Tables) HadRows(table engine.OID) bool {
	return ts.Rows(table).Used() || ts.DB.HasMarker(engine.HadRowsMarker(table))
}

// WhyIncomplete explains why a query on a table may return fewer rows than it would in PostgreSQL. It returns "" if
// the table is complete. If only is true, the query names the table with ONLY, so child tables do not count.
//
// seqd loads partitions and child tables as independent tables. A parent is therefore incomplete while a descendant
// has rows or is missing rows. A partition is incomplete while an ancestor has rows, because PostgreSQL would have
// routed those rows to a partition.
func (ts Tables) WhyIncomplete(table engine.OID, only bool) string {
	if why := ts.marked(table); why != "" {
		return why
	}
	if ts.DB.HasMarker(engine.NullColumnMarker(table)) {
		return "one of its generated columns was loaded as NULL, because seqd cannot evaluate the column's expression"
	}

	relative := ts.ancestorWithRows(table)
	if relative != nil {
		return fmt.Sprintf("it was a partition of table \"%s\", and seqd does not route that table's rows to partitions",
			relative.Name)
	}
	if only || !ts.DB.HasMarker(engine.HasChildrenMarker(table)) {
		return ""
	}

	ts.DB.Tables(func(t *engine.Table) bool {
		if slices.Contains(ts.ancestors(t.OID, false), table) && ts.holdsRows(t.OID) {
			relative = t
		}
		return relative == nil
	})

	if relative != nil {
		return fmt.Sprintf("table \"%s\" was its partition or child table, and seqd does not include a child's rows in the parent table",
			relative.Name)
	}

	return ""
}

func (ts Tables) marked(table engine.OID) string {
	if why := ts.DB.WhyRowsMissing(table); why != "" {
		return why
	}
	return ts.Pending[table]
}

// holdsRows reports whether a table has rows, or would have rows if none were missing.
func (ts Tables) holdsRows(table engine.OID) bool {
	return ts.Rows(table).Len() > 0 || ts.marked(table) != ""
}

// ancestorWithRows returns a partitioned table above the given partition that has rows of its own, or nil.
func (ts Tables) ancestorWithRows(partition engine.OID) *engine.Table {
	for _, oid := range ts.ancestors(partition, true) {
		if t, ok := ts.DB.TableByOID(oid); ok && ts.Rows(oid).Len() > 0 {
			return t
		}
	}
	return nil
}

// ancestors returns the parents of a table, their parents, and so on. If partitioned is true, it follows only the
// links from partitions to their parents. It tolerates cycles, which only an invalid dump can create.
func (ts Tables) ancestors(table engine.OID, partitioned bool) (list []engine.OID) {
	for next := 0; ; next++ {
		if parents, partition := ts.DB.Parents(table); partition || !partitioned {
			for _, p := range parents {
				if !slices.Contains(list, p) {
					list = append(list, p)
				}
			}
		}

		if next == len(list) {
			return list
		}

		table = list[next]
	}
}
