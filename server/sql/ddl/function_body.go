package ddl

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/dumprules"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// setStandardBody stores RETURN or BEGIN ATOMIC with the objects that its names refer to. As in PostgreSQL, it does so
// even if check_function_bodies is off.
func (s *executor) setStandardBody(f *engine.Function, c *parser.CreateFunctionStmt) error {
	if slices.ContainsFunc(f.InputTypes(), isPolymorphic) {
		return errDefinition("SQL function with unquoted function body cannot have polymorphic arguments")
	}

	for _, raw := range c.Body {
		switch raw.Stmt.(type) {
		case *parser.SelectStmt, *parser.InsertStmt, *parser.UpdateStmt, *parser.DeleteStmt, *parser.MergeStmt:
		default:
			return sqlstate.Errorf(sqlstate.FeatureNotSupported,
				"%s is not yet supported in unquoted SQL function body", commandWords(raw.Text))
		}
	}

	_, err := namespace.WithRetry(s, func() (*engine.View, error) {
		f.Standard = &engine.View{Query: c.BodyText, Escapes: c.Escapes}
		return f.Standard, query.DefineBody(s.Evaluator(), f, c.Body)
	})
	if err == nil || !s.RestoringDump() {
		return err
	}

	return dumprules.InDefinition(err)
}

// commandWords approximates the command tag of a utility statement by its first words.
func commandWords(text string) string {
	words := strings.Fields(strings.ToUpper(clip(text, min(len(text), 64))))
	if len(words) > 1 && slices.Contains([]string{"CREATE", "ALTER", "DROP"}, words[0]) {
		return words[0] + " " + words[1]
	}
	return words[0]
}

// rejectInFunction rejects changing the type of a column that a SQL-standard body uses.
func (s *executor) rejectInFunction(t *engine.Table, column int16) error {
	for _, f := range s.Database().FunctionsUsing(t.OID) {
		if f.Standard != nil && f.Standard.Needs(engine.TableRef(t.OID, column)) {
			return sqlstate.New(sqlstate.FeatureNotSupported,
				"cannot alter type of a column used by a function or procedure").
				WithDetail("function %s depends on column \"%s\"",
					namespace.FunctionSignature(s.Evaluator(), f), t.Columns[column-1].Name)
		}
	}

	return nil
}
