package query

import (
	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/tuple"
)

// This file prevents a node from storing values and SQL that the other nodes cannot read during a rolling upgrade.
// The Raft log contains both as uninterpreted text, so the checks of package codec do not see them.

// checkFormat rejects a row that some node of the cluster could not read. Other nodes never see temporary tables.
func (r *heapRelation) checkFormat(s Session, row []value) error {
	for i := range r.columns {
		if pgtypes.IsExtended(r.columns[i].Type, row[i]) && !engine.IsTemporary(r.t.OID) {
			return s.RequireFormat(engine.OptionsFormat)
		}
	}
	return nil
}

// requireIf records that the statement requires a format if the condition is true.
func (a *analyzer) requireIf(condition bool, format uint64) {
	if condition {
		a.format = max(a.format, format)
	}
}

// noteFunction records the use of a function or cast that older releases lack. These are the functions of
// PostgreSQL 16 to 18, the casts that produce an opaque value, the function of seqd_keys 1.1, and those for
// ended leases.
func (a *analyzer) noteFunction(fn *builtin.Function) {
	a.requireIf(fn.Origin == builtin.LaterPostgres || pgtypes.IsOpaque(fn.Result), engine.OptionsFormat)
	a.requireIf(fn.Origin == builtin.KeysUpdate, engine.SuspensionFormat)
	a.requireIf(fn.OfEndedLeases(), engine.KeptKeysFormat)
}

// noteConstant records the use of a constant that requires engine.OptionsFormat.
func (a *analyzer) noteConstant(typ pgtypes.OID, v value) {
	a.requireIf(pgtypes.IncomparableIn(typ, v) != 0, engine.OptionsFormat)
}

// noteType records a cast to a type that can require engine.FunctionsFormat.
func (a *analyzer) noteType(typ pgtypes.OID) {
	table, _ := engine.TypedTable(engine.OID(typ))
	a.requireIf(table != engine.InvalidOID, engine.FunctionsFormat)
}

// checkFormat returns an error if some node of the cluster could not run the SQL that was analyzed. It must be
// called before that SQL is stored in the catalog.
func (a *analyzer) checkFormat() error {
	if a.format == 0 {
		return nil
	}
	return a.s.RequireFormat(a.format)
}

// HasExtendedValues reports whether any table contains a value that requires engine.OptionsFormat.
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
