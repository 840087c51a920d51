package query

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// An expression that the deparser cannot write is stored as it was written, except for the names and literals whose
// meaning could change. Those get the form that the deparser gives them.

// StoredAsWritten returns the text to store for an expression that CanonicalText cannot deparse. t is the table whose
// columns the expression can use, or nil.
func StoredAsWritten(s Session, written string, t *engine.Table) (string, error) {
	l := &level{}
	if t != nil {
		l = rowLevel(newHeapRelation(s.Database(), t))
	}
	return (&analyzer{s: s}).bindWritten(written, l)
}

// bindWritten is StoredAsWritten for an expression that can use the columns of l. It returns the text unchanged if it
// has marks already, or if seqd cannot evaluate it.
func (a *analyzer) bindWritten(written string, l *level) (string, error) {
	m := a.s.TimeSlice().Meter()
	sc := &scope{level: l, a: &analyzer{s: a.s, value: a.value, cells: a.cells, lax: true}}
	var e expr
	x, err := parseTarget(m, written)
	if err == nil {
		e, err = sc.expr(x)
	}

	switch code := sqlstate.CodeOf(err); {
	case err == nil:
	case code == sqlstate.SyntaxError, code == sqlstate.FeatureNotSupported:
		return written, nil
	default:
		return "", sqlstate.CopyAt(err, 0)
	}

	constants := map[parser.Pos]*constExpr{}
	eachWrittenConstant(e, func(c *constExpr) { constants[c.at] = c })

	edits := map[parser.Pos]string{}
	eachSyntax(reflect.ValueOf(x), func(x parser.Expr) { // It visits a literal before its cast.
		if err == nil {
			err = m.Check(meter.Step)
		}
		if err != nil {
			return
		}

		switch x := x.(type) {
		case *parser.Const:
			if c := constants[x.Pos]; c != nil && x.Kind == parser.ConstString && canChange(c.t) {
				d := &deparser{s: a.s, stored: true}
				d.constant(c, needsOwnCast(c.t))
				edits[x.Pos] = d.b.String()
			}
		case *parser.TypeCast:
			bindCast(a.s, x, edits)
		case *parser.ColumnRef:
			// A column loses its qualifier, because the table can be renamed. A trigger's level has OLD and NEW
			// instead.
			if x.Star || len(x.Fields) == 1 || len(l.names) != 1 {
				return
			}
			name := x.Fields[len(x.Fields)-1]
			if slices.ContainsFunc(l.names[0].columns, func(c relColumn) bool { return c.name == name }) {
				edits[x.Pos] = parser.QuoteIdent(name)
			}
		}
	})

	if err != nil {
		return "", err
	}

	for _, call := range sc.a.userCalls {
		if !call.user.implied {
			edits[call.at] = engine.FunctionMark(call.user.fn.OID)
		}
	}

	return replaceTokens(m, written, edits)
}

// canChange reports whether the meaning of a literal depends on the catalog, or on settings such as TimeZone and
// search_path.
func canChange(typ pgtypes.OID) bool {
	switch cmp.Or(pgtypes.ElemOf(typ), typ) {
	case pgtypes.Date, pgtypes.Timestamp, pgtypes.Timestamptz, pgtypes.Time, pgtypes.Timetz, pgtypes.Interval:
		return true
	}
	return needsOwnCast(typ)
}

// needsOwnCast reports whether the stored form of a literal includes a cast. The catalog recognizes objects and enum
// labels by that cast.
func needsOwnCast(typ pgtypes.OID) bool {
	typ = cmp.Or(pgtypes.ElemOf(typ), typ)
	return namesObject(typ) || pgtypes.IsEnum(typ)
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

// bindCast adds the edits for the type of a cast. It removes a cast that the replacement of a literal already has.
func bindCast(s Session, c *parser.TypeCast, edits map[parser.Pos]string) {
	d, _ := namespace.ResolveAny(s, &parser.TypeName{Names: c.Type.Names}) // The expression has been analyzed.
	typ := cmp.Or(d.Domain, d.Type)
	if pgtypes.ElemOf(typ) == 0 && (pgtypes.IsTableRow(typ) || engine.IsDefinedType(engine.OID(typ))) {
		edits[c.Type.Pos] = pgtypes.Mark(typ)
	}

	literal, ok := c.Arg.(*parser.Const)
	if !ok || edits[literal.Pos] == "" || !needsOwnCast(d.Type) || c.Type.ArrayDims > 0 {
		return
	}

	switch {
	case c.Type.Pos < literal.Pos: // type 'literal'
		edits[c.Type.Pos] = ""
		if d.Domain != 0 {
			edits[literal.Pos] += "::" + pgtypes.Format(d.Domain)
		}
	case literal.Pos < c.Pos && d.Domain == 0: // 'literal'::type
		edits[c.Pos] = ""
		edits[c.Type.Pos] = ""
	}
}

// replaceTokens replaces parts of an expression. A key of edits is a position in the statement that parseTarget makes
// of the text. The part is the possibly qualified name that begins there, or else the token. m may be nil.
func replaceTokens(m *meter.Meter, text string, edits map[parser.Pos]string) (string, error) {
	var b strings.Builder
	var previous parser.Token
	at := parser.Pos(len(targetPrefix) + 1)
	replacing := false // The previous token belongs to a replaced part.

	isName := func(t parser.Token) bool { return t.Class == parser.TokenWord || t.Class == parser.TokenQuotedWord }
	isDot := func(t parser.Token) bool { return t.Class == parser.TokenOther && t.Text == "." }
	err := parser.Scan(m, text, parser.Strings{}, func(t parser.Token) error {
		defer func() { previous = t }()

		at += parser.Pos(utf8.RuneCountInString(text[previous.Start:t.Start]))
		if replacing && ((isName(previous) && isDot(t)) || isDot(previous)) {
			return nil
		}

		edit, edited := edits[at]
		b.WriteString(text[previous.End:t.Start])
		touchesWord := (replacing && isName(t)) || (edited && previous.Class == parser.TokenWord)
		if touchesWord && previous.End == t.Start {
			b.WriteByte(' ')
		}

		if !edited {
			edit = text[t.Start:t.End]
		}

		b.WriteString(edit)
		replacing = edited
		return nil
	})

	return b.String(), err
}
