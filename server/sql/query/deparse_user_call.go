package query

import (
	"cmp"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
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
			arg = &relabelExpr{info: info{t: arg.typ(), mod: -1}, arg: arg}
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

// StoredAsWritten returns the text to store for an expression that CanonicalText cannot deparse. It replaces the
// names of user-defined functions and types in written with their marks. t is the table whose columns the
// expression can use, or nil.
func StoredAsWritten(s Session, written string, t *engine.Table) string {
	return (&analyzer{s: s}).markFunctions(written, t)
}

func (a *analyzer) markFunctions(written string, t *engine.Table) string {
	if t == nil {
		return a.markFunctionsIn(written, &level{})
	}
	return a.markFunctionsIn(written, rowLevel(newHeapRelation(a.s.Database(), t)))
}

func (a *analyzer) markFunctionsIn(written string, l *level) string {
	x, err := parseTarget(written)
	if err != nil {
		return written
	}

	sc := &scope{level: l, a: &analyzer{s: a.s, value: a.value, cells: a.cells, lax: true}}
	e, err := sc.expr(x)
	if err != nil {
		return written
	}

	names := portableLiterals(a.s, e, written)
	eachSyntax(reflect.ValueOf(x), func(x parser.Expr) {
		if c, ok := x.(*parser.TypeCast); ok {
			element := parser.TypeName{Names: c.Type.Names}
			d, _ := namespace.ResolveAny(a.s, &element) // The expression has been analyzed.
			typ := cmp.Or(d.Domain, d.Type)
			if pgtypes.ElemOf(typ) == 0 && (pgtypes.IsTableRow(typ) || engine.IsDefinedType(engine.OID(typ))) {
				names[c.Type.Pos] = pgtypes.Mark(typ)
			}

			// The replacement of a regclass literal has its own cast, so it cannot follow a type, as in regclass 'name'.
			_, replaced := names[c.Arg.Location()]
			if replaced && d.Type == pgtypes.Regclass && c.Type.Pos < c.Arg.Location() {
				if d.Domain == 0 && isPlainName(written, c.Type.Pos, c.Arg.Location()) {
					names[c.Type.Pos] = ""
				} else {
					delete(names, c.Arg.Location())
				}
			}
		}

		// A column loses its qualifier, because the table can be renamed. A trigger's level has OLD and NEW instead.
		if c, ok := x.(*parser.ColumnRef); ok && !c.Star && len(c.Fields) > 1 && len(l.names) == 1 {
			name := c.Fields[len(c.Fields)-1]
			if slices.ContainsFunc(l.names[0].columns, func(c relColumn) bool { return c.name == name }) {
				names[c.Pos] = parser.QuoteIdent(name)
			}
		}
	})

	for _, call := range sc.a.userCalls {
		if !call.user.implied {
			names[call.at] = engine.FunctionMark(call.user.fn.OID)
		}
	}

	return replaceNames(written, names)
}

// isPlainName reports whether replaceNames would replace all the text between two positions. That is false if it has
// a comment.
func isPlainName(text string, from, to parser.Pos) bool {
	between := strings.TrimSpace(string([]rune(targetPrefix + text)[from-1 : to-1]))
	return reference.FindString(between) == between
}

// portableLiterals returns the literals in the text of e whose meaning depends on settings such as TimeZone and
// search_path, in a form that means the same in every session. The result is an argument for replaceNames.
func portableLiterals(s Session, e expr, text string) map[parser.Pos]string {
	literals := map[parser.Pos]string{}
	runes := []rune(targetPrefix + text)
	eachWrittenConstant(e, func(c *constExpr) {
		if c.v.IsNull() || c.at < 1 || int(c.at) > len(runes) || runes[c.at-1] != '\'' {
			return
		}

		switch cmp.Or(pgtypes.ElemOf(c.t), c.t) {
		case pgtypes.Date, pgtypes.Timestamp, pgtypes.Timestamptz, pgtypes.Time, pgtypes.Timetz, pgtypes.Interval:
			literals[c.at] = "'" + portableSession{s}.Style().TextOf(c.t, c.v) + "'"
		}

		if namesObject(c.t) && !startsWithOID(runes[c.at:]) {
			d := &deparser{s: s, stored: true}
			d.constant(c, c.t == pgtypes.Regclass)
			literals[c.at] = d.b.String()
		}
	})

	return literals
}

// startsWithOID reports whether the text after the opening quote of a literal has only digits up to the closing one.
func startsWithOID(text []rune) bool {
	end := slices.Index(text, '\'')
	return end >= 0 && pgtypes.IsRegNumber(string(text[:end]))
}

// eachWrittenConstant visits the constants of e. It skips the defaults of parameters, whose positions refer to another
// text.
func eachWrittenConstant(e expr, visit func(*constExpr)) {
	if c, ok := e.(*constExpr); ok {
		visit(c)
		return
	}

	if call, ok := e.(*callExpr); ok && call.user != nil {
		for _, w := range call.user.written {
			eachWrittenConstant(call.args[w.place], visit)
		}
		return
	}

	visitChildren(e, func(child *expr) {
		if *child != nil {
			eachWrittenConstant(*child, visit)
		}
	})
}

// replaceable matches a possibly qualified name or a string literal at the start of a text. It includes a literal's
// continuation lines, and its cast to regclass, because the replacement has one.
var replaceable = regexp.MustCompile(
	reference.String() + `|^'[^']*'(?:(?:\s|--[^\n\r]*[\n\r])*'[^']*')*(?i:\s*::\s*(?:pg_catalog\.)?regclass\b)?`)

// replaceNames replaces possibly qualified names and literals in an expression. The keys are their positions in the
// statement that parseTarget makes of it.
func replaceNames(text string, names map[parser.Pos]string) string {
	places := make([]parser.Pos, 0, len(names))
	for at := range names {
		places = append(places, at)
	}

	slices.SortFunc(places, cmp.Compare)
	runes := []rune(text)
	var b strings.Builder
	done := 0
	for _, place := range places {
		at := int(place) - 1 - len(targetPrefix)
		if at < done || at >= len(runes) {
			continue
		}

		const longestName = 1024
		if old := replaceable.FindString(string(runes[at:min(at+longestName, len(runes))])); old != "" {
			b.WriteString(string(runes[done:at]) + names[place])
			done = at + len([]rune(old))
		}
	}

	return b.String() + string(runes[done:])
}

// targetPrefix turns an expression into a statement.
const targetPrefix = "SELECT "

// parseTarget parses the SQL text of an expression.
func parseTarget(text string) (parser.Expr, error) {
	res, err := parser.Parse(targetPrefix + text)
	if err != nil {
		return nil, err
	}
	if sel, ok := res.Stmts[0].Stmt.(*parser.SelectStmt); ok && len(res.Stmts) == 1 && len(sel.Targets) == 1 {
		return sel.Targets[0].Expr, nil
	}

	return nil, sqlstate.New(sqlstate.SyntaxError, "stored text is not a single expression")
}
