package query

import (
	"reflect"
	"regexp"

	"seqd/engine"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// The catalog holds some expressions as they were written, and a column's type can change after an expression is
// stored. Functions such as pg_get_constraintdef therefore analyze the stored text and deparse it again.

// commonDefault matches the commonest defaults in their canonical form, which need no analysis.
var commonDefault = regexp.MustCompile(
	`^(?:\d+|true|false|now\(\)|CURRENT_TIMESTAMP|'[^']*'::(?:text|character varying))$`)

// ShownText implements function.Session.
func (r *execution) ShownText(text string, t *engine.Table, pretty bool) string {
	if commonDefault.MatchString(text) {
		return text
	}
	shown, _ := newExpressionWriter(r.Session, pretty).show(&analyzer{s: r.Session}, text, t)
	return shown
}

// ShownKey implements function.Session.
func (r *execution) ShownKey(text string, t *engine.Table, pretty bool) string {
	shown, e := newExpressionWriter(r.Session, pretty).show(&analyzer{s: r.Session}, text, t)
	switch n := e.(type) { // A key needs parentheses unless it looks like a call (looks_like_function).
	case nil, *coalesceExpr, *minMaxExpr, *nullIfExpr, *valueFuncExpr:
		return shown
	case *callExpr:
		if n.op == "" && !n.cast && shown[0] != '(' { // AT TIME ZONE has parentheses of its own.
			return shown
		}
	}

	return "(" + shown + ")"
}

// ShownCheck implements function.Session.
func (r *execution) ShownCheck(text string, domain *engine.Domain, pretty bool) string {
	return showCheck(r.Session, text, domain, pretty)
}

// ShowCheck implements syscat.CheckDeparser.
func (s catalogEnv) ShowCheck(text string, domain *engine.Domain) string {
	return showCheck(s.Session, text, domain, false)
}

// NameConstants implements syscat.CheckDeparser.
func (s catalogEnv) NameConstants(text string) string {
	return namespace.NameConstants(s.Session, text)
}

func showCheck(s Session, text string, domain *engine.Domain, pretty bool) string {
	a := &analyzer{s: s}
	w := newExpressionWriter(s, pretty)
	a.value = &cellExpr{t: pgtypes.OID(domain.Type), mod: domain.Typmod, slot: a.newCell()}
	w.cells[a.value.slot] = &columnExpr{name: domainValue}
	shown, _ := w.show(a, text, nil)
	return shown
}

// ShownCondition implements function.Session.
func (r *execution) ShownCondition(text string, t *engine.Table, pretty bool) string {
	w := newExpressionWriter(r.Session, pretty)
	w.inTrigger = true
	w.stored = true
	shown, _ := w.show(&analyzer{s: r.Session}, text, t)
	return shown
}

// newExpressionWriter returns a viewWriter without a query. It supports more kinds of expressions than a plain
// deparser, whose text must be fit for storing.
func newExpressionWriter(s Session, pretty bool) *viewWriter {
	w := &viewWriter{
		v:      &viewSession{Session: s, bound: namespace.NewBindings(&engine.View{})},
		calls:  map[writtenCall]*parser.FuncCall{},
		fields: map[*string]string{},
	}
	w.deparser = deparser{s: s, pretty: pretty, stored: !pretty, cells: map[int]expr{}, view: w}
	return w
}

// needsQuery reports whether a viewWriter can write e only as a part of a query.
func needsQuery(e expr) bool {
	switch n := e.(type) {
	case *columnExpr, *paramExpr, *aggExpr, *outerAggExpr, *windowExpr, *groupingExpr,
		*groupExpr, *srfExpr, *sublinkExpr:
		return true
	case *rowExpr:
		return n.names != nil
	}

	return false
}

// show returns a stored expression over the columns of t as PostgreSQL shows it, and the analyzed expression. If it
// cannot deparse the expression, it returns the text unchanged, and nil.
func (w *viewWriter) show(a *analyzer, text string, t *engine.Table) (string, expr) {
	levelOf := rowLevel
	if w.inTrigger {
		levelOf = conditionLevel
	}

	x, e, err := a.unfolded(text, t, levelOf)
	if err != nil {
		return text, nil
	}

	eachSyntax(reflect.ValueOf(x), func(x parser.Expr) {
		switch n := x.(type) {
		case *parser.FuncCall:
			w.calls[writtenCall{n.Pos, n.Name[len(n.Name)-1]}] = n
		case *parser.CollateClause: // The analyzer discards it.
			w.unknown = true
		}
	})

	w.markObjects = true
	w.expr(e, false)
	if w.unknown || w.early {
		return text, nil
	}

	return w.b.String(), e
}

// unfolded parses and analyzes a stored expression over the columns of t, without evaluating its constant parts. t is
// nil for a domain.
func (a *analyzer) unfolded(
	text string, t *engine.Table, levelOf func(*heapRelation) *level,
) (x parser.Expr, e expr, err error) {
	if x, err = parseExpression(a.s, text); err != nil {
		return nil, nil, err
	}

	l := &level{}
	readsColumns := false
	eachSyntax(reflect.ValueOf(x), func(x parser.Expr) {
		_, is := x.(*parser.ColumnRef)
		readsColumns = readsColumns || is
	})

	if readsColumns && t != nil { // Otherwise showing all defaults of a table would take quadratic time.
		l = levelOf(newHeapRelation(a.s.Database(), t))
	}

	a.stored = true
	err = a.asCatalog(func() (err error) {
		e, err = (&scope{level: l, a: a, kind: kindCheck}).expr(x)
		return err
	})

	return x, e, err
}

// WithColumnName returns a stored expression over the columns of t, updated for the renaming of a column to name.
func WithColumnName(s Session, text string, t *engine.Table, number int16, name string) string {
	a := &analyzer{s: s}
	x, e, err := a.unfolded(text, t, rowLevel)
	if err != nil {
		return text
	}

	anyExpr(e, func(e expr) bool {
		if c, ok := e.(*columnExpr); ok && c.attnum == number {
			c.name = name
		}
		return false
	})

	if renamed, ok := deparseStored(e, s); ok && !a.needsCollate() && !usesSQLSyntax(reflect.ValueOf(x)) {
		return renamed
	}

	return renamedAsWritten(s, text, e, number, name)
}
