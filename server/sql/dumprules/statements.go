package dumprules

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// OccursInDump reports whether a dump can have a statement, even after editing. A driver or a migration tool
// that has loaded a dump keeps its settings, so only its first other statement shows that the load is over.
func OccursInDump(stmt parser.Statement) bool {
	switch stmt := stmt.(type) {
	case *parser.SelectStmt:
		if SkippedCall(stmt) != "" {
			return true
		}
		allocates := func(call *parser.FuncCall) bool { return strings.HasPrefix(call.Name[len(call.Name)-1], "nextval") }
		calls := parser.NodesIn[*parser.FuncCall](stmt) // A pool's SELECT 1 has none.
		return len(calls) > 0 && !slices.ContainsFunc(calls, allocates) &&
			!has[*parser.RangeVar](stmt) && !has[*parser.ParamRef](stmt)
	case *parser.InsertStmt:
		return stmt.Returning == nil && !has[*parser.ParamRef](stmt.Source)
	case *parser.UpdateStmt:
		return stmt.Relation.Schema == "pg_catalog"
	case *parser.DeleteStmt, *parser.MergeStmt:
		return false
	}

	return true
}

// Section is a part of pg_dump's output. The positions of sequences are at the end of Data.
type Section byte

// The sections, in the order of a dump.
const (
	PreData Section = iota + 1
	Data
	PostData
)

// SectionOf returns the section to which a statement belongs, or 0 if it does not show that.
func SectionOf(stmt parser.Statement) Section {
	switch stmt := stmt.(type) {
	case *parser.CreateTableStmt, *parser.CreateSequenceStmt, *parser.CreateSchemaStmt, *parser.CreateExtensionStmt,
		*parser.CreateFunctionStmt, *parser.CreateDomainStmt:
		return PreData
	case *parser.CopyStmt:
		if stmt.From && stmt.Options == nil {
			return Data
		}
	case *parser.CreateIndexStmt, *parser.CreateTriggerStmt:
		return PostData
	case *parser.AlterTableStmt:
		addsConstraint := func(c parser.AlterTableCmd) bool { return c.Kind == parser.AlterAddConstraint }
		if slices.ContainsFunc(stmt.Commands, addsConstraint) {
			return PostData
		}
	}

	return 0
}

// IsCleanup reports whether a statement can be one of those with which pg_dump --clean begins.
func IsCleanup(stmt parser.Statement) bool {
	switch stmt := stmt.(type) {
	case *parser.DropStmt, *parser.DropFunctionStmt, *parser.DropOtherStmt:
		return true
	case *parser.AlterTableStmt:
		return !slices.ContainsFunc(stmt.Commands, func(c parser.AlterTableCmd) bool {
			return c.Kind != parser.AlterDropConstraint && c.Kind != parser.AlterDropDefault
		})
	}

	return false
}

// IsRepetition reports whether an error of a dump says that an object or a row is already there.
func IsRepetition(err error) bool {
	return slices.Contains([]sqlstate.Code{
		sqlstate.UniqueViolation, sqlstate.DuplicateTable, sqlstate.DuplicateObject, sqlstate.DuplicateSchema,
		sqlstate.DuplicateFunction, sqlstate.InvalidTableDefinition, // The last is for a second primary key.
	}, sqlstate.CodeOf(err))
}

// RowSecurityOf returns the row security that a statement asks for, and the table. A policy alone has no effect, so it
// counts only if it was rejected: the load may then stop before the statement that enables the policy.
func RowSecurityOf(stmt parser.Statement, rejected bool) (table parser.RangeVar, flags engine.RowSecurity) {
	switch stmt := stmt.(type) {
	case *parser.UnsupportedStmt:
		if stmt.PolicyOn != nil && rejected {
			return *stmt.PolicyOn, engine.RowSecurityEnabled
		}
	case *parser.AlterTableStmt:
		table = stmt.Name
		for _, c := range stmt.Commands {
			switch c.Action {
			case parser.EnableRowSecurity:
				flags |= engine.RowSecurityEnabled
			case parser.ForceRowSecurity:
				flags |= engine.RowSecurityForced
			}
		}
	}

	return table, flags
}
