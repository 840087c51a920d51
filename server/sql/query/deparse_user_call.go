package query

import (
	"reflect"
	"strconv"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// A stored expression names a user-defined function by its OID (see engine.FunctionMark). Renames, the search path
// and later overloads therefore cannot change its meaning.

// userCall writes the call of a user-defined function, without the arguments that it leaves to their defaults.
func (d *deparser) userCall(n *callExpr) {
	d.put(engine.FunctionMark(n.user.fn.OID), "(")

	for i, w := range n.user.written {
		if i > 0 {
			d.put(", ")
		}
		if w.variadic {
			d.put("VARIADIC ")
		}
		if w.name != "" {
			d.put(parser.QuoteIdent(w.name), " => ")
		}

		arg := n.args[w.place]
		if domain, ok := arg.(*domainExpr); ok {
			shown := *domain
			shown.asked = true
			arg = &shown
		} else if *arg.noted() == baseOnly { // With the cast, the call stays valid if the type of a column changes.
			arg = &relabelExpr{t: arg.typ(), mod: -1, arg: arg}
		}

		d.expr(arg, true)
	}

	d.put(")")
}

// storedSQL converts a stored expression to SQL text. A user-defined function becomes a quoted identifier that
// contains its mark.
func storedSQL(s Session, text string) string {
	return pgtypes.ReplaceMarks(text, func(oid pgtypes.OID) string {
		if engine.IsFunctionOID(engine.OID(oid)) {
			return `"` + pgtypes.Mark(oid) + `"`
		}
		return namespace.NameTypes(catalogSession{s}, pgtypes.Mark(oid))
	})
}

// bindFunctions replaces the identifiers that storedSQL made with names that the analyzer resolves by OID.
func bindFunctions(s Session, x parser.Expr) {
	eachSyntax(reflect.ValueOf(x), func(x parser.Expr) {
		c, ok := x.(*parser.FuncCall)
		if !ok || len(c.Name) != 1 {
			return
		}

		for _, oid := range engine.FunctionsIn(c.Name[0]) {
			if fn, ok := s.Database().FunctionByOID(oid); ok && c.Name[0] == engine.FunctionMark(oid) {
				c.Name = []string{boundPrefix + strconv.FormatUint(uint64(oid), 10), fn.Name}
			}
		}
	})
}

// targetPrefix turns an expression into a statement.
const targetPrefix = "SELECT "

// parseTarget parses the SQL text of an expression. m may be nil.
func parseTarget(m *meter.Meter, text string) (parser.Expr, error) {
	res, err := parser.ParseMetered(m, targetPrefix+text, parser.Strings{})
	if err != nil {
		return nil, err
	}
	if sel, ok := res.Stmts[0].Stmt.(*parser.SelectStmt); ok && len(res.Stmts) == 1 && len(sel.Targets) == 1 {
		return sel.Targets[0].Expr, nil
	}

	return nil, sqlstate.New(sqlstate.SyntaxError, "stored text is not a single expression")
}
