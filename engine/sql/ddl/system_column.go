package ddl

import (
	"slices"

	"seqd/engine"
	"seqd/engine/sql/parser"
	"seqd/protocol/sqlstate"
)

// systemColumns are the columns that every table has anyway, with the numbers -6 to -1. They can be
// read, and little else.
var systemColumns = []string{"tableoid", "cmax", "xmax", "cmin", "xmin", "ctid"}

func isSystemColumn(name string) bool { return slices.Contains(systemColumns, name) }

func errAlterSystemColumn(name string) error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "cannot alter system column \"%s\"", name)
}

// errNotAlterable is the error for ALTER COLUMN of a column that is not the table's own.
func errNotAlterable(name string, t *engine.Table) error {
	if isSystemColumn(name) {
		return errAlterSystemColumn(name)
	}
	return errNoColumn(name, t)
}

func errSystemColumnName(name string) error {
	return sqlstate.Errorf(sqlstate.DuplicateColumn, "column name \"%s\" conflicts with a system column name", name)
}

// errSystemColumnInIndex is the error for an index on a system column. Most of their types have no
// order.
func errSystemColumnInIndex(name, method string) error {
	if typ := map[string]string{"cmax": "cid", "cmin": "cid", "xmax": "xid", "xmin": "xid"}[name]; typ != "" {
		return sqlstate.Errorf(sqlstate.UndefinedObject, "data type %s has no default operator class for access method \"%s\"", typ, method).
			WithHint("You must specify an operator class for the index or define a default operator class for the data type.")
	}
	return sqlstate.New(sqlstate.FeatureNotSupported, "index creation on system columns is not supported")
}

// rejectSystemColumns rejects an index whose expressions refer to system columns.
func rejectSystemColumns(expressions any) error {
	if slices.ContainsFunc(columnsIn(expressions), func(c *parser.ColumnRef) bool { return isSystemColumn(c.Fields[len(c.Fields)-1]) }) {
		return errSystemColumnInIndex("", "")
	}
	return nil
}
