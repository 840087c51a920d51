package query

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// node writes the expressions that occur only in views, or that are written differently there than in a table's
// definition. It returns false for all other expressions.
func (w *viewWriter) node(e expr, implicit bool) bool {
	if w.levels == nil { // See newExpressionWriter.
		if needsQuery(e) {
			return false
		}
	} else {
		w.step()
		if w.here().groupsBy(e) {
			defer w.here().overRows()()
		}
	}

	if underlying := w.underlyingExpr(e); underlying != e {
		w.expr(underlying, implicit)
		return true
	}

	switch n := e.(type) {
	case *columnExpr:
		w.needKeyFor(n)
		c := w.column(n)
		w.putIf(c.of.name != "", parser.QuoteIdent(c.of.name), ".")
		w.put(parser.QuoteIdent(c.name))
	case *paramExpr:
		w.parameter(n)
	case *callExpr:
		return w.callAsWritten(n, implicit)
	case *aggExpr:
		w.aggregate(n)
	case *outerAggExpr:
		all := w.levels
		w.levels = slices.Clone(all[:len(all)-n.level])
		w.expr(n.agg, implicit)
		w.levels = all
	case *windowExpr:
		w.windowCall(n)
	case *groupingExpr:
		defer w.levels[len(w.levels)-1-n.level].overRows()()
		w.list("GROUPING(", n.args, ")")
	case *sublinkExpr:
		w.sublink(n)
	case *rowExpr:
		w.row(n)
	case *rowCompareExpr:
		w.list("(ROW(", operands(n.less, 0), ") "+n.less[0].op)
		w.putIf(n.orEqual, "=")
		w.list(" ROW(", operands(n.less, 1), "))")
	case *subscriptExpr:
		w.subscript(n)
	case *fieldExpr:
		w.field(n)
	case *caseExpr:
		collation, ok := w.collated[n.at]
		if ok {
			w.wrapped(func() {
				w.operand(n.els, implicit, &relabelExpr{})
				w.put(" COLLATE ", parser.QuoteIdent(collation))
			})
		}
		return ok
	default:
		return false
	}

	return true
}

// step counts a unit of work. It abandons the text if the statement has been canceled.
func (w *viewWriter) step() {
	if w.s.TimeSlice().Tick() {
		yieldOrAbandon(w.s)
	}
}

// underlyingExpr returns the original expression for a node that only refers to a stored result, such as a grouping
// value. It also rewrites IS NOT DISTINCT FROM with NOT. Other nodes are returned unchanged.
func (w *viewWriter) underlyingExpr(e expr) expr {
	switch n := e.(type) {
	case *groupExpr:
		return w.underlyingExpr(n.orig)
	case *srfExpr:
		return n.call
	case *letExpr:
		w.cells[n.cell.slot] = n.arg
		return w.underlyingExpr(n.body)
	case *distinctExpr:
		if n.not {
			return &notExpr{info: n.info, arg: &distinctExpr{info: n.info, eq: n.eq}}
		}
	}

	return e
}

// castOf returns the argument of a cast, and whether the cast is implicit. For other nodes it returns nil.
func castOf(e expr) (arg expr, implicit bool) {
	switch n := e.(type) {
	case *callExpr:
		if n.cast {
			return n.args[0], n.implicit
		}
	case *relabelExpr:
		return n.arg, n.implicit
	case *ioCastExpr:
		return n.arg, n.implicit
	case *arrayCastExpr:
		_, implicit = castOf(n.elem)
		return n.arg, implicit
	}

	return nil, false
}

// arrayCast writes the conversion of an array. The parser turns (ARRAY[a, b])::t[] into ARRAY[a::t, b::t], so text that
// is compared has the second form, and an expression with such a cast must be stored as written.
func (d *deparser) arrayCast(n *arrayCastExpr, show bool) {
	if check, ok := n.elem.(*domainExpr); ok {
		d.expr(&domainExpr{info: n.info, arg: n.arg, domain: n.dom, asked: check.asked}, show)
		return
	}

	_, unasked := castOf(n)
	list, changes := n.arg.(*arrayExpr)
	changes = changes && (show || !unasked)
	if !changes || !d.compared || list.nested {
		d.unknown = d.unknown || (changes && d.view == nil)
		d.cast(n.arg, n, unasked, show)
		return
	}

	d.put("ARRAY[")
	d.view.commas(len(list.args), func(i int) {
		d.cells[n.cell.slot] = list.args[i]
		d.expr(n.elem, true)
	})

	d.put("]")
}

func operands(calls []*callExpr, side int) (list []expr) {
	for _, c := range calls {
		list = append(list, c.args[side])
	}
	return list
}

// field writes (row).name. The field of a whole row has the name that the text gives to its column.
func (w *viewWriter) field(n *fieldExpr) {
	w.list("(", []expr{n.arg}, ").")
	// Current names, not those of the view.
	f := (&scope{a: &analyzer{s: w.v.Session}}).rowFields(w.underlyingExpr(n.arg))[n.index]
	if f.origin != nil {
		f.name = w.fields[f.origin]
		w.early = w.early || f.name == ""
	}

	w.put(parser.QuoteIdent(f.name))
}

// wholeOf returns the relation's name if e is a whole-row reference, and otherwise "".
func (w *viewWriter) wholeOf(e expr) string {
	if row, ok := e.(*rowExpr); ok && row.names != nil && w.levels != nil {
		if c, ok := w.underlyingExpr(row.args[0]).(*columnExpr); ok {
			// The row of USING (…) AS x has only some columns of a relation.
			if of := w.column(c).of; c.rel == nil || !c.rel.join || of.originalName == c.rel.name {
				return of.name
			}
		}
	}

	return ""
}

// single writes an element of a list. It adds a cast to t.*, which would otherwise expand to several columns.
func (w *viewWriter) single(e expr, implicit bool) {
	w.expr(e, implicit)
	w.putIf(w.wholeOf(w.underlyingExpr(e)) != "", "::", pgtypes.Format(e.typ()))
}

func (w *viewWriter) row(n *rowExpr) {
	name := w.wholeOf(n)
	for i := range n.names {
		w.fields[&n.names[i]] = "f" + itoa(i+1)
		if c, ok := w.underlyingExpr(n.args[i]).(*columnExpr); ok && name != "" {
			w.fields[&n.names[i]] = w.column(c).name
		}
	}

	if name != "" {
		w.put(parser.QuoteIdent(name), ".*")
		return
	}

	w.put("ROW(")
	w.commas(len(n.args), func(i int) { w.single(n.args[i], true) })
	w.put(")")
	w.putIf(n.cast, "::", pgtypes.Format(n.t))
}

func (w *viewWriter) subscript(n *subscriptExpr) {
	switch w.underlyingExpr(n.arg).(type) {
	case *columnExpr, *fieldExpr:
		w.expr(n.arg, true)
	default:
		w.list("(", []expr{n.arg}, ")")
	}

	w.subscripts(n)
}

func (w *viewWriter) subscripts(n *subscriptExpr) {
	for i, index := range n.index {
		w.put("[")
		if index != nil {
			w.expr(index, false)
		}

		w.putIf(n.slice, ":")
		if n.upper[i] != nil {
			w.expr(n.upper[i], false)
		}

		w.put("]")
	}
}

func (w *viewWriter) sublink(n *sublinkExpr) {
	w.putIf(n.kind == parser.SubLinkArray, "ARRAY")
	w.put("(")
	w.putIf(n.kind == parser.SubLinkExists, "EXISTS (")

	if n.compare != nil {
		w.comparison(n)
	}

	w.query(n.syntax.Query, n.q, heading{unseen: true})
	w.putIf(n.kind == parser.SubLinkExists || n.compare != nil, ")")
	w.put(")")
}

// comparison writes the left side and the operator of a comparison with a subquery.
func (w *viewWriter) comparison(n *sublinkExpr) {
	var op string
	switch c := n.compare.(type) {
	case *callExpr:
		op = operatorText(c, c.op)
		left := c.args[0]
		if cell, ok := left.(*cellExpr); ok {
			left = w.cells[cell.slot]
		}
		w.operand(left, true, c)
	case *rowCompareExpr:
		op = c.less[0].op
		if c.orEqual {
			op += "="
		}
		w.list("(", operands(c.less, 0), ")")
	case *boolExpr:
		op = c.args[0].(*callExpr).op
		w.put("(")
		w.commas(len(c.args), func(i int) { w.expr(c.args[i].(*callExpr).args[0], true) })
		w.put(")")
	}

	if op == "=" && n.kind == parser.SubLinkAny {
		w.put(" IN (")
		return
	}

	w.put(" ", op, map[parser.SubLinkKind]string{parser.SubLinkAny: " ANY", parser.SubLinkAll: " ALL"}[n.kind], " (")
}

// callAsWritten writes a call with the arguments that it was given, by name or in SQL's own syntax.
func (w *viewWriter) callAsWritten(n *callExpr, implicit bool) bool {
	if n.cast {
		// A cast to a type with a modifier is two steps.
		arg, _ := castOf(n.args[0])
		both := arg != nil && n.mod >= 0 && n.args[0].typ() == n.t && n.args[0].typmod() < 0
		if both {
			w.cast(arg, n, n.implicit, implicit)
		}
		return both
	}

	c := w.calls[writtenCall{n.at, n.Fn.Name}]
	if n.op != "" || c == nil || n.user != nil {
		return false
	}
	if n.Fn.Extension != "" {
		w.v.bound.Use(engine.Ref{Class: engine.ClassExtension, OID: engine.ExtensionOID(n.Fn.Extension)}, 0)
	}
	if c.SQLSyntax && w.withKeyWords(n) {
		return true
	}

	w.put(functionName(n.Fn), "(")
	w.commas(min(len(c.Args), len(n.args)), func(i int) {
		w.putIf(isVariadic(n) && i == len(n.args)-1, "VARIADIC ")
		if c.ArgNames != nil && slices.Contains(n.Fn.ArgNames, c.ArgNames[i]) && c.ArgNames[i] != "" {
			w.put(parser.QuoteIdent(c.ArgNames[i]), " => ")
			i = slices.Index(n.Fn.ArgNames, c.ArgNames[i])
		}
		w.expr(n.args[i], true)
	})

	w.put(")")
	return true
}

// isVariadic reports whether the last argument of a call is an array that needs the key word VARIADIC.
func isVariadic(n *callExpr) bool {
	return n.Variadic || (n.Fn.Variadic != 0 && n.Fn.Variadic != pgtypes.Any)
}

// keyWordCalls maps a function's name and argument count to its SQL-standard syntax. A digit stands for an argument.
var keyWordCalls = map[string]string{
	"timezone/2":         "(1 AT TIME ZONE 0)",
	"overlaps/4":         "((0, 1) OVERLAPS (2, 3))",
	"position/2":         "POSITION((1) IN (0))",
	"overlay/3":          "OVERLAY(0 PLACING 1 FROM 2)",
	"overlay/4":          "OVERLAY(0 PLACING 1 FROM 2 FOR 3)",
	"substring/2":        "SUBSTRING(0 FROM 1)",
	"substring/3":        "SUBSTRING(0 FROM 1 FOR 2)",
	"pg_collation_for/1": "COLLATION FOR (0)",
	"btrim/1":            "TRIM(BOTH FROM 0)",
	"ltrim/1":            "TRIM(LEADING FROM 0)",
	"rtrim/1":            "TRIM(TRAILING FROM 0)",
	"timezone/1":         "(0 AT LOCAL)",
	"btrim/2":            "TRIM(BOTH 1 FROM 0)",
	"ltrim/2":            "TRIM(LEADING 1 FROM 0)",
	"rtrim/2":            "TRIM(TRAILING 1 FROM 0)",
}

func (w *viewWriter) withKeyWords(n *callExpr) bool {
	form := keyWordCalls[n.Fn.Name+"/"+itoa(len(n.args))]
	switch {
	case n.Fn.Name == "extract":
		w.put("EXTRACT(", extractField(n.args[0].(*constExpr).v.Text()))
		form = " FROM 1)"
	case n.Fn.Name == "substring" && n.args[1].typ() == pgtypes.Text:
		form = map[int]string{3: "SUBSTRING(0 SIMILAR 1 ESCAPE 2)"}[len(n.args)]
	}

	for _, c := range form {
		switch {
		case c < '0' || c > '9':
			w.put(string(c))
		case n.Fn.Name == "timezone":
			w.operand(n.args[c-'0'], false, &relabelExpr{})
		default:
			w.expr(n.args[c-'0'], false)
		}
	}

	return form != ""
}

// extractField returns the field of EXTRACT as a bare word if possible, and otherwise as a string literal.
func extractField(field string) string {
	if field != "" && strings.Trim(strings.ToLower(field), "abcdefghijklmnopqrstuvwxyz_") == "" {
		return field
	}
	return "'" + strings.ReplaceAll(field, "'", "''") + "'"
}
