package query

import (
	"seqd/engine"
	"seqd/engine/sql/builtin"
	"seqd/engine/sql/pgtypes"
	"seqd/engine/sql/tuple"
)

// This file prevents a node from storing values and SQL that the other nodes cannot read during a rolling upgrade.
// The Raft log contains both as uninterpreted text, so the checks of package codec do not see them.

// extendedFormat is the first log format version in which all nodes can read extended values (see
// pgtypes.IsExtended), and can run the SQL that sets analyzer.extended.
const extendedFormat = 6

// checkFormat rejects a row that some node of the cluster could not read. Other nodes never see temporary tables.
func (r *heapRelation) checkFormat(s Session, row []value) error {
	for i := range r.columns {
		if pgtypes.IsExtended(r.columns[i].Type, row[i]) && !engine.IsTemporary(r.t.OID) {
			return s.RequireFormat(extendedFormat)
		}
	}
	return nil
}

// noteFunction records the use of a function or cast that requires extendedFormat. These are the functions of
// PostgreSQL 16 to 18, and the casts that produce an opaque value.
func (a *analyzer) noteFunction(fn *builtin.Function) {
	a.extended = a.extended || fn.Later || pgtypes.IsOpaque(fn.Result)
}

// noteConstant records the use of a constant that requires extendedFormat.
func (a *analyzer) noteConstant(typ pgtypes.OID, v value) {
	a.extended = a.extended || pgtypes.IncomparableIn(typ, v) != 0
}

// functionFormat is the first log format version in which all nodes can run SQL that uses user-defined functions or
// the row types of tables.
const functionFormat = 8

// noteType records a cast to a type that can require functionFormat.
func (a *analyzer) noteType(typ pgtypes.OID) {
	table, _ := engine.TypedTable(engine.OID(typ))
	a.rowTypes = a.rowTypes || table != engine.InvalidOID
}

// checkFormat returns an error if some node of the cluster could not run the SQL that was analyzed. It must be
// called before that SQL is stored in the catalog.
func (a *analyzer) checkFormat() error {
	if a.rowTypes {
		return a.s.RequireFormat(functionFormat)
	}
	if !a.extended {
		return nil
	}
	return a.s.RequireFormat(extendedFormat)
}

// HasExtendedValues reports whether any table contains a value that requires extendedFormat.
func HasExtendedValues(c *engine.Contents) bool {
	type version struct {
		table *engine.Table
		rows  *engine.Rows
	}
	seen := map[version]bool{} // A database shares its unchanged tables with its template.
	for db := range c.Catalog.Databases {
		for t := range db.Tables {
			v := version{t, c.Rows(db.OID, t.OID)}
			if v.rows.Len() == 0 || seen[v] {
				continue
			}
			seen[v] = true
			types := make([]uint32, len(t.Columns))
			for i, column := range t.Columns {
				if !column.Dropped {
					types[i] = uint32(column.Type)
				}
			}
			values := func(yield func(string) bool) { v.rows.All(func(r engine.Row) bool { return yield(r.Values) }) }
			if tuple.HasExtendedValues(types, values) {
				return true
			}
		}
	}
	return false
}
