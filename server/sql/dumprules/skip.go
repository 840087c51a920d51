// Package dumprules contains the rules that keep sequences safe when seqd loads only part of a dump. skip.go decides
// which statements can be skipped, and cause.go for which errors. incomplete.go decides whether a table's largest key
// can be trusted. The packages dump, partial and keyload in server/session apply these rules.
package dumprules

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/keyext"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// CanSkipDDL reports whether a utility statement can be skipped after it has failed. The result is false if the
// statement could create, change or drop a sequence.
func CanSkipDDL(stmt parser.Statement) bool {
	switch stmt := stmt.(type) {
	case *parser.UnsupportedStmt:
		return !stmt.RunsQuery
	case *parser.CreateSequenceStmt, *parser.CreateSchemaStmt, *parser.CreateDatabaseStmt,
		*parser.DropOwnedStmt, *parser.AlterPersistenceStmt, *parser.DoStmt, *parser.CallStmt:
		return false
	case *parser.TruncateStmt:
		// pg_restore --jobs truncates a table before it loads the rows.
		return len(stmt.Tables) == 1 && !stmt.RestartIdentity
	case *parser.CreateExtensionStmt:
		return stmt.Name != keyext.Name
	case *parser.CreateTableStmt:
		return stmt.Unsupported == "OF" // The columns come from a composite type, so none of them is serial.
	case *parser.AlterSequenceStmt:
		return stmt.OnlyOwnedBy() // The owner can be a table that was skipped.
	case *parser.SecLabelStmt:
		// Without its labels, a sequence could return duplicates.
		return stmt.Provider != "" && stmt.Provider != "seqd" && stmt.Provider != keyext.Name
	case *parser.RenameStmt:
		return !isSequenceOrTable(stmt.Object)
	case *parser.AlterObjectSchemaStmt:
		return !isSequenceOrTable(stmt.Object)
	case *parser.DropStmt:
		return len(stmt.Names) == 1 // pg_dump --clean drops one object per statement, and the object may not exist.
	case *parser.AlterTableStmt:
		return !slices.ContainsFunc(stmt.Commands, func(c parser.AlterTableCmd) bool {
			switch c.Kind {
			case parser.AlterAddColumn, parser.AlterDropColumn, parser.AlterColumnType, parser.AlterAddIdentity,
				parser.AlterSetIdentity, parser.AlterDropIdentity, parser.AlterLogged, parser.AlterUnlogged:
				return true
			case parser.AlterSetDefault, parser.AlterDropDefault:
				return len(stmt.Commands) > 1 // A single subcommand fails only if its column is missing.
			}
			return false
		})
	}

	return true
}

func isSequenceOrTable(object parser.ObjectType) bool {
	return object == parser.ObjectSequence || object == parser.ObjectTable
}

// CanSkipChange reports whether a COPY or a data-modifying statement can be skipped after it has failed. This is
// true only for statements that cannot change a sequence, and that have a form that occurs in dumps.
//
// target is the table that receives the rows, or nil if it does not exist. analyzed is true if the statement passed
// analysis, so that all its functions are known.
func CanSkipChange(db *engine.Database, stmt parser.Statement, target *engine.Table, analyzed bool) bool {
	if name := Target(stmt); name != nil && target == nil && keyext.IsTableName(name.Name) {
		return false // A key that is not restored would return duplicates.
	}

	switch stmt := stmt.(type) {
	case *parser.CopyStmt:
		return stmt.Where == nil && SuppliesKeys(db, stmt, target)
	case *parser.InsertStmt:
		if stmt.With != nil || stmt.Returning != nil || !SuppliesKeys(db, stmt, target) {
			return false
		}
		parts := []any{stmt.Source, stmt.OnConflict, stmt.Columns}
		return !has[*parser.RangeVar](parts) && !has[*parser.ParamRef](parts) &&
			!has[*parser.SetToDefault](stmt.OnConflict) && !callsSequence(db, parts, analyzed)
	case *parser.UpdateStmt:
		// pg_dump updates pg_database before it drops a template. Old versions update pg_class to disable triggers.
		return stmt.Relation.Schema == "pg_catalog" &&
			(stmt.Relation.Name == "pg_database" || stmt.Relation.Name == "pg_class") &&
			stmt.With == nil && stmt.Returning == nil && !callsSequence(db, stmt, true)
	}

	return false
}

func has[T any](tree any) bool { return len(parser.NodesIn[T](tree)) > 0 }

// callsSequence reports whether a syntax tree could call a function that changes a sequence. Unless the functions
// are known to exist, any call could do so. So could any user-defined function.
func callsSequence(db *engine.Database, tree any, known bool) bool {
	return slices.ContainsFunc(parser.NodesIn[*parser.FuncCall](tree), func(call *parser.FuncCall) bool {
		name := call.Name[len(call.Name)-1]
		return !known || strings.HasPrefix(name, "nextval") || name == "setval" || call.Name[0] == "seqd" ||
			len(db.FunctionsNamed(engine.InvalidOID, name)) > 0 || callsSequence(db, *call, known)
	})
}

// Target returns the name of the table into which an INSERT or a COPY FROM writes. For any other statement it
// returns nil.
func Target(stmt parser.Statement) *parser.RangeVar {
	switch stmt := stmt.(type) {
	case *parser.InsertStmt:
		return &stmt.Relation
	case *parser.CopyStmt:
		if stmt.From {
			return stmt.Relation
		}
	}

	return nil
}

// SuppliesKeys reports whether an INSERT or a COPY FROM gives a value for every column of t whose default could
// call nextval. The statements of a dump always do. If t is nil, the result is true. It is false for the tables of
// seqd_keys, because their rows change sequences.
func SuppliesKeys(db *engine.Database, stmt parser.Statement, t *engine.Table) bool {
	if t == nil {
		return true
	}
	if t.View != nil {
		return false // The defaults are those of the underlying table.
	}
	if keyext.TableOf(db, t) != "" {
		return false
	}

	return supplies(stmt, t, func(c *engine.Column) bool { return defaultCallsSequence(db, c) })
}

// SuppliesRows reports whether an INSERT or a COPY FROM gives a value for every column of t that accepts one.
func SuppliesRows(stmt parser.Statement, t *engine.Table) bool {
	return supplies(stmt, t, func(c *engine.Column) bool { return !c.Generated })
}

func supplies(stmt parser.Statement, t *engine.Table, needed func(*engine.Column) bool) bool {
	var names []string
	var rows [][]parser.Expr
	switch stmt := stmt.(type) {
	case *parser.CopyStmt:
		names = stmt.Columns

	case *parser.InsertStmt:
		for _, c := range stmt.Columns {
			names = append(names, c.Name)
		}

		switch source := stmt.Source; {
		case source == nil || stmt.Overriding == "user":
			rows = [][]parser.Expr{nil}
		case source.Values != nil:
			rows = source.Values
		case source.Targets != nil && !slices.ContainsFunc(source.Targets, isStar):
			rows = [][]parser.Expr{make([]parser.Expr, len(source.Targets))}
		}
	}

	position := -1
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Dropped {
			continue
		}

		position++
		if names != nil {
			position = slices.Index(names, c.Name)
		}
		if needed(c) && (position < 0 || usesDefault(rows, position)) {
			return false
		}
	}

	return true
}

func isStar(target parser.ResTarget) bool {
	column, ok := target.Expr.(*parser.ColumnRef)
	return ok && column.Star
}

// usesDefault reports whether one of the rows has no value at a position, or has DEFAULT there.
func usesDefault(rows [][]parser.Expr, position int) bool {
	return slices.ContainsFunc(rows, func(row []parser.Expr) bool {
		if position >= len(row) {
			return true
		}
		_, ok := row[position].(*parser.SetToDefault)
		return ok
	})
}

// defaultCallsSequence reports whether the default of a column could change a sequence.
func defaultCallsSequence(db *engine.Database, c *engine.Column) bool {
	if c.Generated {
		return false // The expression is immutable.
	}

	text := ""
	if c.Default != nil {
		text = strings.Join(c.Default.Pieces, "")
	} else if t, ok := db.TypeByOID(c.Domain); ok && t.Domain != nil {
		text = t.Domain.Default
	}

	return c.Identity != 0 || strings.Contains(text, "nextval") || strings.Contains(text, "setval") ||
		strings.Contains(text, skippedDefault) ||
		len(engine.FunctionsIn(text)) > 0 ||
		slices.ContainsFunc(builtin.KeysFunctions(), func(fn *builtin.Function) bool {
			return strings.Contains(text, pgtypes.Mark(fn.OID))
		})
}

// PlannerStatistics is the result of SkippedCall for the statistics that pg_dump 18 can write.
const PlannerStatistics = "planner statistics"

// skippedCalls maps each function that dumps call and seqd lacks to the feature that the function restores.
var skippedCalls = map[string]string{
	"lo_create":                  "large objects",
	"lo_creat":                   "large objects",
	"lo_open":                    "large objects",
	"lowrite":                    "large objects",
	"lo_close":                   "large objects",
	"lo_unlink":                  "large objects",
	"lo_from_bytea":              "large objects",
	"lo_put":                     "large objects",
	"lo_import":                  "large objects",
	"pg_restore_relation_stats":  PlannerStatistics,
	"pg_restore_attribute_stats": PlannerStatistics,
}

// SkippedCall recognizes the queries with which a dump restores large objects or planner statistics, and returns
// the name of that feature. For any other query it returns "".
func SkippedCall(stmt *parser.SelectStmt) string {
	calls := parser.NodesIn[*parser.FuncCall](stmt)
	if len(calls) != 1 || len(stmt.Targets) != 1 || stmt.With != nil {
		return ""
	}

	for _, table := range parser.NodesIn[*parser.RangeVar](stmt) {
		if !strings.HasPrefix(table.Name, "pg_largeobject") {
			return "" // A view could call nextval.
		}
	}

	return featureOf(calls[0])
}

// featureOf returns the feature that a call restores, or "". Old dumps nest such calls: lo_open(lo_create(…), …).
func featureOf(call *parser.FuncCall) string {
	if (len(call.Name) > 1 && call.Name[0] != "pg_catalog") ||
		slices.ContainsFunc(parser.NodesIn[*parser.FuncCall](*call),
			func(inner *parser.FuncCall) bool { return featureOf(inner) == "" }) {
		return ""
	}
	return skippedCalls[call.Name[len(call.Name)-1]]
}
