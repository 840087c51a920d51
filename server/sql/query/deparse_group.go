package query

import (
	"reflect"
	"slices"

	"seqd/engine"
	"seqd/server/sql/parser"
)

// groupBy writes the items of GROUP BY. The analyzer has created a grouping key for each distinct expression, in the
// order written, followed by a key for each column that a primary key determines.
func (w *viewWriter) groupBy(stmt *parser.SelectStmt, g *grouping) {
	written := groupLeaves(nil, stmt.GroupBy)
	plain := !slices.ContainsFunc(stmt.GroupBy, func(x parser.Expr) bool {
		_, ok := x.(*parser.GroupingSet)
		return ok
	})

	w.putIf(stmt.GroupByAll, "DISTINCT ")

	switch {
	case plain:
		w.commas(len(g.targets), func(i int) { w.key(g.keys[i]) })
	case len(written) == len(g.targets):
		w.groupItems(stmt.GroupBy, false, func(x parser.Expr) { w.key(g.keys[indexOfSyntax(written, x)]) })
	default: // One key was written in two ways, so the syntax cannot be matched to the keys. Write the expanded sets.
		w.put("GROUPING SETS (")
		w.commas(len(g.sets), func(i int) {
			w.put("(")
			w.commas(len(g.sets[i]), func(k int) { w.key(g.keys[g.sets[i][k]]) })
			w.put(")")
		})
		w.put(")")
	}
}

// groupsBy reports whether GROUP BY contains e, or the expression that e stands for.
func (l *writtenLevel) groupsBy(e expr) bool {
	if n, ok := e.(*groupExpr); ok {
		e = n.orig
	}
	g := l.q.group
	return g != nil && slices.ContainsFunc(g.keys[:len(g.targets)], func(key expr) bool { return sameExpr(key, e) })
}

// overRows records that expressions refer to input rows instead of groups, until done is called.
func (l *writtenLevel) overRows() (done func()) {
	l.perRow++
	return func() { l.perRow-- }
}

// needKeyFor makes a new view depend on a primary key if e is an ungrouped column that is valid only because the query
// groups by that key.
func (w *viewWriter) needKeyFor(e *columnExpr) {
	l := w.levels[len(w.levels)-1-e.level]
	table := engine.OID(e.tableOID)
	own := *e
	own.level = 0

	t, ok := w.s.Database().TableByOID(table)
	if !ok || l.q.group == nil || l.perRow > 0 || l.groupsBy(&own) {
		return
	}

	for i := range t.Constraints {
		if c := &t.Constraints[i]; c.Kind == engine.ConstraintPrimary {
			w.v.bound.Use(engine.ConstraintRef(table, c.OID), 0)
		}
	}
}

// groupParts returns the elements of a GROUP BY item that is a list, and the keywords that precede the list.
func groupParts(x parser.Expr) (words string, parts []parser.Expr, ok bool) {
	switch n := x.(type) {
	case *parser.GroupingSet:
		return map[string]string{"ROLLUP": "ROLLUP", "CUBE": "CUBE", "SETS": groupingSetsWords}[n.Kind], n.Items, true
	case *parser.RowExpr:
		return "", n.Args, !n.Explicit
	}

	return "", nil, false
}

const groupingSetsWords = "GROUPING SETS "

// groupLeaves appends the expressions in the given GROUP BY items to list, omitting duplicates.
func groupLeaves(list, items []parser.Expr) []parser.Expr {
	for _, x := range items {
		if _, parts, ok := groupParts(x); ok {
			list = groupLeaves(list, parts)
		} else if indexOfSyntax(list, x) < 0 {
			list = append(list, x)
		}
	}

	return list
}

func indexOfSyntax(list []parser.Expr, x parser.Expr) int {
	return slices.IndexFunc(list, func(y parser.Expr) bool {
		return sameSyntax(reflect.ValueOf(x), reflect.ValueOf(y))
	})
}

// groupItems writes items in their original form. If sets is true, even a single key is enclosed in parentheses.
func (w *viewWriter) groupItems(items []parser.Expr, sets bool, key func(parser.Expr)) {
	w.commas(len(items), func(i int) {
		words, parts, list := groupParts(items[i])
		w.putIf(list || sets, words, "(")
		if list {
			w.groupItems(parts, words == groupingSetsWords, key)
		} else {
			key(items[i])
		}
		w.putIf(list || sets, ")")
	})
}

func (w *viewWriter) aggregate(n *aggExpr) {
	defer w.here().overRows()()

	w.put(functionName(n.fn), "(")
	if c := w.calls[writtenCall{n.at, n.fn.Name}]; c != nil && c.WithinGroup {
		w.list("", n.direct, ") WITHIN GROUP (")
	} else {
		w.putIf(n.distinct, "DISTINCT ")
		w.putIf(n.star, "*")
		w.list("", n.args, "")
		w.putIf(len(n.orderBy) > 0, " ")
	}

	if len(n.orderBy) > 0 {
		w.order(n.orderBy)
	}

	w.filter(n.filter)
}

// filter writes an aggregate's FILTER clause, if any, and the closing parenthesis.
func (w *viewWriter) filter(condition expr) {
	if condition != nil {
		w.put(") FILTER (WHERE ")
		w.expr(condition, false)
	}
	w.put(")")
}

func (w *viewWriter) windowCall(n *windowExpr) {
	c, l := w.calls[writtenCall{n.at, n.call.fn.Name}], w.here()
	w.list(functionName(n.call.fn)+"(", n.call.args, "")
	w.putIf(c.Star, "*")
	w.filter(n.call.filter)
	w.put(" OVER ")

	switch named := slices.IndexFunc(l.stmt.Window, func(d parser.WindowDef) bool { return d.Name == c.Over.Name }); {
	case named < 0:
		w.window(n.call.spec, c.Over.Frame)
	case l.windows == nil:
		w.window(n.call.spec, l.stmt.Window[named].Frame)
	default:
		l.windows[c.Over.Name] = n.call.spec
		w.put(parser.QuoteIdent(c.Over.Name))
	}
}

// window writes the definition of a window, including the clauses that it inherits from another window.
func (w *viewWriter) window(spec *windowSpec, frame *parser.WindowFrame) {
	w.put("(")
	if len(spec.partition) > 0 {
		w.put("PARTITION BY ")
		w.commas(len(spec.partition), func(i int) { w.key(spec.partition[i]) })
		w.put(" ")
	}

	if len(spec.order) > 0 {
		w.order(spec.order)
		w.put(" ")
	}

	if frame != nil {
		w.put(frame.Mode, " BETWEEN ")
		w.bound(frame.Start, spec.start.offset)
		w.put(" AND ")
		w.bound(frame.End, spec.end.offset)
		w.putIf(frame.Exclude != "", " EXCLUDE ", frame.Exclude)
	}

	w.trim()
	w.put(")")
}

func (w *viewWriter) bound(b parser.FrameBound, offset expr) {
	switch {
	case b.Unbounded:
		w.put("UNBOUNDED")
	case offset != nil:
		w.expr(offset, false)
	default:
		w.put("CURRENT ROW")
		return
	}

	w.putIf(b.Following, " FOLLOWING")
	w.putIf(!b.Following, " PRECEDING")
}
