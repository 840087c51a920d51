package ddl

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// systemColumns lists the columns that every table has implicitly, with the numbers -6 to -1. They can be read, but
// most other uses are rejected.
var systemColumns = []string{"tableoid", "cmax", "xmax", "cmin", "xmin", "ctid"}

func isSystemColumn(name string) bool { return slices.Contains(systemColumns, name) }

func errAlterSystemColumn(name string) error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "cannot alter system column \"%s\"", name)
}

// errNotAlterable returns the error for an ALTER COLUMN that names a system column or a column that does not exist.
func errNotAlterable(name string, t *engine.Table) error {
	if isSystemColumn(name) {
		return errAlterSystemColumn(name)
	}
	return errNoColumn(name, t)
}

func errSystemColumnName(name string) error {
	return sqlstate.Errorf(sqlstate.DuplicateColumn, "column name \"%s\" conflicts with a system column name", name)
}

// errSystemColumnInIndex returns the error for an index on a system column. The types of most system columns have no
// sort order.
func errSystemColumnInIndex(name, method string) error {
	if typ := map[string]string{"cmax": "cid", "cmin": "cid", "xmax": "xid", "xmin": "xid"}[name]; typ != "" {
		return sqlstate.Errorf(sqlstate.UndefinedObject,
			"data type %s has no default operator class for access method \"%s\"", typ, method).
			WithHint("You must specify an operator class for the index or define a default operator class for the data type.")
	}
	return sqlstate.New(sqlstate.FeatureNotSupported, "index creation on system columns is not supported")
}

// rejectSystemColumns rejects an index whose expressions refer to system columns.
func rejectSystemColumns(expressions any) error {
	if slices.ContainsFunc(columnsIn(expressions),
		func(c *parser.ColumnRef) bool { return isSystemColumn(c.Fields[len(c.Fields)-1]) }) {
		return errSystemColumnInIndex("", "")
	}
	return nil
}
