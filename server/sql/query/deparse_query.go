package query

import (
	"bytes"
	"reflect"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// viewWriter writes the query of a view as pg_get_viewdef does. It walks the syntax tree and the analyzed query
// together. The syntax tree has the clauses as they were written, and the analyzed query has the current names and
// types.
type viewWriter struct {
	deparser
	v        *viewSession
	width    int             // Line width at which lists wrap; negative means no limit.
	levels   []*writtenLevel // The current query is last.
	calls    map[writtenCall]*parser.FuncCall
	collated map[parser.Pos]string // see markCollations
	fields   map[*string]string    // Output names of whole-row fields, by rowField.origin.
	early    bool                  // a field was written before its row, so its name is missing
	regrole  bool                  // a constant names a role
	a        *analyzer             // set for the body of a function (see changeWriter)
	err      error                 // first error of that analyzer
}

type writtenCall struct {
	at   parser.Pos
	name string
}

// writtenLevel is a query that is being written.
type writtenLevel struct {
	stmt      *parser.SelectStmt
	q         *query
	from      []*writtenItem
	relations []*writtenItem         // All FROM items that have a name.
	columns   map[int]*writtenColumn // by slot
	windows   map[string]*windowSpec // Named windows that were used; nil after the WINDOW clause.
	perRow    int                    // see overRows
}

// heading describes how the result columns of a query are named.
type heading struct {
	names  []string // If nil, the query's own column names apply.
	unseen bool     // The column names are not visible outside the query.
	side   bool     // the query is a side of a set operation, which converts the columns itself
}

// queryIndent is the indentation of a nested query, in spaces.
const queryIndent = 8

func newViewWriter(v *viewSession, pretty bool, width int) *viewWriter {
	w := &viewWriter{v: v, width: width, calls: map[writtenCall]*parser.FuncCall{}, fields: map[*string]string{}}
	w.deparser = deparser{s: v.Session, pretty: pretty, cells: map[int]expr{}, view: w}

	eachSyntax(reflect.ValueOf(v.stmt), func(x parser.Expr) {
		if c, ok := x.(*parser.FuncCall); ok {
			w.calls[writtenCall{c.Pos, c.Name[len(c.Name)-1]}] = c
		}
	})

	return w
}

// ViewText implements function.Session.
func (r *execution) ViewText(t *engine.Table, pretty bool, width int) (string, error) {
	text, err := viewText(r.Session, t, pretty, width, true)
	if err != nil { // A collation marker is not valid in every position.
		text, err = viewText(r.Session, t, pretty, width, false)
	}
	return text, err
}

func viewText(s Session, t *engine.Table, pretty bool, width int, collations bool) (string, error) {
	if !s.Database().HasAll(t.View) { // Such a view is temporary, so no dump contains it.
		return " " + t.View.Query + ";", nil
	}

	v, err := openView(s, t, nil)
	if err != nil {
		return "", err
	}

	w := newViewWriter(v, pretty, width)
	if collations {
		w.markCollations()
	}

	q, _, err := v.inspect()
	if err != nil {
		return "", sqlstate.CopyAt(err, 0)
	}

	var h heading
	for i := range t.Columns {
		h.names = append(h.names, t.Columns[i].Name)
	}

	if err := w.write(q, h); err != nil {
		return "", err
	}

	return namespace.NameTypes(s, w.b.String()) + ";", nil
}

// write writes the whole query, or fails. It cannot fall back to the original text, because the names in that text may
// now refer to different objects.
func (w *viewWriter) write(q *query, h heading) (err error) {
	defer catchAbandoned(&err)

	w.query(w.v.stmt, q, h)
	if w.early {
		w.b.Reset()
		w.early = false
		w.query(w.v.stmt, q, h)
	}

	switch {
	case w.b.Len() > longestText:
		return sqlstate.New(sqlstate.ProgramLimitExceeded, "view definition is too long")
	case w.unknown || w.early:
		return sqlstate.New(sqlstate.FeatureNotSupported, "seqd does not support this query in a view definition")
	}

	return nil
}

// markCollations wraps the argument of each COLLATE in a CASE. The analyzer discards COLLATE, because all collations
// sort alike in seqd. The CASE survives analysis, and is recognized by its position.
func (w *viewWriter) markCollations() {
	w.collated = map[parser.Pos]string{}
	eachSyntax(reflect.ValueOf(w.v.stmt), func(x parser.Expr) {
		if c, ok := x.(*parser.CollateClause); ok {
			null := &parser.Const{Kind: parser.ConstNull}
			c.Arg = &parser.CaseExpr{Whens: []parser.CaseWhen{{Cond: null, Result: null}}, Else: c.Arg, Pos: c.Pos}
			w.collated[c.Pos] = c.Collation[len(c.Collation)-1]
		}
	})
}

func (w *viewWriter) here() *writtenLevel { return w.levels[len(w.levels)-1] }

// clause starts a line at the left margin of the query. words must include any leading spaces for alignment.
func (w *viewWriter) clause(words string) {
	w.indent -= queryIndent
	w.line(words)
	w.indent += queryIndent
}

// commas writes n items, separated by commas.
func (w *viewWriter) commas(n int, write func(i int)) {
	for i := range n {
		w.putIf(i > 0, ", ")
		write(i)
	}
}

func (w *viewWriter) putIf(condition bool, parts ...string) {
	if condition {
		w.put(parts...)
	}
}

// lines is like commas, but starts a new line when a line gets too long.
func (w *viewWriter) lines(n int, write func(i int)) {
	tall := false // The previous item took several lines.
	w.commas(n, func(i int) {
		w.put("\x00") // Protects the preceding spaces from trimming while the item is written.
		start := w.b.Len()
		write(i)
		text := string(w.b.Bytes()[start:])
		w.b.Truncate(start - 1)

		used := w.b.Len() - 1 - bytes.LastIndexByte(w.b.Bytes(), '\n')
		switch {
		case w.width < 0:
		case strings.HasPrefix(text, "\n"):
			w.trim()
		case i > 0 && (tall || used+len(text) > w.width):
			w.clause("    ")
		}

		tall = strings.Contains(strings.TrimPrefix(text, "\n"), "\n")
		w.put(text)
	})
}

func (w *viewWriter) query(stmt *parser.SelectStmt, q *query, h heading) {
	l := &writtenLevel{stmt: stmt, q: q}
	defer w.enter(l)()

	w.nameFrom(l)
	if stmt.With != nil {
		w.with(stmt.With, q)
	}

	switch {
	case stmt.Op != parser.SetOpNone:
		w.setOperation(stmt, q, h)
	case stmt.Values != nil:
		w.values(q, h)
	default:
		w.plainSelect(stmt, q, h)
	}

	if len(stmt.OrderBy) > 0 {
		w.clause("  ORDER BY ")
		w.commas(len(stmt.OrderBy), func(i int) {
			if k := q.sort[i]; stmt.Targets == nil && k.target < len(q.cols) {
				w.put(itoa(k.target + 1))
			} else {
				w.key(q.targets[k.target])
			}
			w.direction(q.sort[i])
		})
	}

	w.limits(q)
	w.locking(l)
}

func (w *viewWriter) with(with *parser.WithClause, q *query) {
	w.indent += queryIndent
	w.keyword("WITH ")
	w.putIf(with.Recursive, "RECURSIVE ")

	w.commas(len(with.CTEs), func(i int) {
		c := &with.CTEs[i]
		w.put(parser.QuoteIdent(c.Name))
		w.putIf(c.Columns != nil, "(", quotedNames(c.Columns), ")")
		w.put(" AS ")

		if c.Materialized != nil {
			w.putIf(!*c.Materialized, "NOT ")
			w.put("MATERIALIZED ")
		}

		w.put("(")
		w.line("")
		item := q.ctes[slices.IndexFunc(q.ctes, func(item *cte) bool { return item.name == c.Name })]
		w.withItem(with, i, q, item)
		w.line(")")

		if item.trail != nil {
			w.trail(item.trail)
		}
	})

	w.indent -= queryIndent
	w.line("")
}

// trail writes SEARCH and CYCLE.
func (w *viewWriter) trail(t *trail) {
	if c := t.search; c != nil {
		first := map[bool]string{false: "DEPTH", true: "BREADTH"}[c.BreadthFirst]
		w.put(" SEARCH ", first, " FIRST BY ", quotedNames(c.Columns), " SET ", parser.QuoteIdent(c.Sequence))
	}

	c := t.cycle
	if c == nil {
		return
	}

	w.put(" CYCLE ", quotedNames(c.Columns), " SET ", parser.QuoteIdent(c.Mark))

	if mark, ok := t.marks[0].(*constExpr); !ok || mark.t != pgtypes.Bool || !mark.v.Bool() {
		for i, word := range []string{" TO ", " DEFAULT "} {
			w.put(word)
			anyExpr(t.marks[i], func(e expr) bool {
				mark, ok := e.(*constExpr)
				if ok { // The grammar does not allow a cast here.
					w.putIf(category(mark.t) != 'N' && mark.t != pgtypes.Bool && !mark.v.IsNull(),
						pgtypes.FormatTypmod(mark.t, -1), " ")
					w.constant(mark, false)
				}
				return ok
			})
		}
	}

	w.put(" USING ", parser.QuoteIdent(c.Path))
}

// withoutTrail returns a WHERE without the condition that SEARCH and CYCLE add.
func withoutTrail(where expr) expr {
	all := conjuncts(where)
	if i := slices.IndexFunc(all, func(e expr) bool { _, ok := e.(*notCycleExpr); return ok }); i >= 0 {
		return conjunction(all[:i])
	}
	return where
}

func quotedNames(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = parser.QuoteIdent(name)
	}
	return strings.Join(quoted, ", ")
}

func (w *viewWriter) setOperation(stmt *parser.SelectStmt, q *query, h heading) {
	h.side = true
	if left := stmt.Left; isBareSetOp(left) && (left.Op != stmt.Op || left.All != stmt.All) {
		w.nestedSide(left, q.left, h)
		w.put(" ")
	} else {
		w.side(left, q.left, h)
		w.line("")
	}

	w.put(setOpName(stmt.Op), " ")
	w.putIf(stmt.All, "ALL ")
	h.unseen = true

	if isBareSetOp(stmt.Right) {
		w.nestedSide(stmt.Right, q.right, h)
	} else {
		w.line("")
		w.side(stmt.Right, q.right, h)
	}
}

// hasOuterClauses reports whether an operand of a set operation needs parentheses, because its clauses would otherwise
// apply to the whole operation.
func hasOuterClauses(stmt *parser.SelectStmt) bool {
	return stmt.With != nil || stmt.OrderBy != nil || stmt.Limit != nil || stmt.Offset != nil || stmt.Locking != nil
}

func isBareSetOp(stmt *parser.SelectStmt) bool {
	return stmt.Op != parser.SetOpNone && !hasOuterClauses(stmt)
}

func (w *viewWriter) side(stmt *parser.SelectStmt, q *query, h heading) {
	w.putIf(hasOuterClauses(stmt), "(")
	w.query(stmt, q, h)
	w.putIf(hasOuterClauses(stmt), ")")
}

func (w *viewWriter) nestedSide(stmt *parser.SelectStmt, q *query, h heading) {
	w.put("(")
	w.indent += queryIndent
	w.line("")
	w.query(stmt, q, h)
	w.indent -= queryIndent
	w.line(")")
}

// values writes VALUES, wrapped in a SELECT if its columns have been renamed.
func (w *viewWriter) values(q *query, h heading) {
	src := q.from.(*valuesSource)
	item := &writtenItem{}
	renamed := h.names != nil &&
		!slices.EqualFunc(h.names, q.cols, func(name string, c Column) bool { return name == c.Name })

	for i, c := range q.cols {
		w.here().columns[src.slot+i] = &writtenColumn{of: item, name: c.Name}
	}

	w.indent += queryIndent
	w.put(" ")

	if renamed {
		item.name = "*VALUES*"
		w.put("SELECT")
		w.targets(q, h)
		w.clause("   FROM (")
	}

	w.put("VALUES ")
	w.commas(len(src.rows), func(i int) {
		w.put("(")
		for k, e := range src.rows[i] {
			w.putIf(k > 0, ",")
			w.single(e, false)
		}
		w.put(")")
	})

	w.putIf(renamed, `) "*VALUES*"`)
}

func (w *viewWriter) plainSelect(stmt *parser.SelectStmt, q *query, h heading) {
	l := w.here()
	w.indent += queryIndent
	w.keyword("SELECT")
	w.putIf(stmt.Distinct, " DISTINCT")

	if stmt.DistinctOn != nil {
		w.put(" ON (")
		w.commas(len(q.on), func(i int) { w.key(q.targets[q.on[i]]) })
		w.put(")")
	}

	w.targets(q, h)
	done := l.overRows()
	if len(l.from) > 0 {
		w.clause("   FROM ")
		w.lines(len(l.from), func(i int) { w.fromItem(l.from[i]) })
	}
	if stmt.Where != nil {
		w.clause("  WHERE ")
		w.expr(withoutTrail(q.where), false)
	}
	if len(stmt.GroupBy) > 0 {
		w.clause("  GROUP BY ")
		w.groupBy(stmt, q.group)
	}

	done()
	if stmt.Having != nil {
		w.clause(" HAVING ")
		w.expr(q.group.having, false)
	}

	used := slices.DeleteFunc(slices.Clone(stmt.Window), func(d parser.WindowDef) bool {
		return l.windows[d.Name] == nil
	})
	if len(used) > 0 {
		w.clause("  WINDOW ")
		w.commas(len(used), func(i int) {
			w.put(parser.QuoteIdent(used[i].Name), " AS ")
			w.window(l.windows[used[i].Name], used[i].Frame)
		})
	}

	l.windows = nil
}

func (w *viewWriter) targets(q *query, h heading) {
	w.putIf(len(q.cols) > 0, " ")

	w.lines(len(q.cols), func(i int) {
		e := w.underlyingExpr(q.targets[i])
		name := q.cols[i].Name
		implied := ""
		if w.here().groupsBy(q.targets[i]) {
			defer w.here().overRows()()
		}
		if h.names != nil {
			name = h.names[i]
		}
		if arg, implicit := castOf(e); h.side && implicit {
			e = w.underlyingExpr(arg)
		}

		if c, ok := e.(*columnExpr); ok {
			implied = w.column(c).name
		} else if h.unseen {
			implied = "?column?"
		}

		w.single(e, true)
		w.putIf(name != implied, " AS ", parser.QuoteIdent(name))
	})
}

// key writes a sort or grouping key so that it cannot be mistaken for a column number or for ROLLUP.
func (w *viewWriter) key(e expr) {
	enclose := w.pretty
	switch n := w.underlyingExpr(e).(type) {
	case *constExpr:
		w.constant(n, false)
		w.put("::", pgtypes.FormatTypmod(n.t, n.mod))
		return
	case *columnExpr:
		enclose = false
	case *callExpr:
		enclose = enclose || n.op == ""
	case *aggExpr, *windowExpr:
		enclose = true
	}

	w.putIf(enclose, "(")
	w.expr(e, true)
	w.putIf(enclose, ")")
}

func (w *viewWriter) direction(k sortKey) {
	w.putIf(k.desc, " DESC")
	w.putIf(k.desc && !k.nullsFirst, " NULLS LAST")
	w.putIf(!k.desc && k.nullsFirst, " NULLS FIRST")
}

func (w *viewWriter) order(keys []sortKey) {
	w.put("ORDER BY ")
	w.commas(len(keys), func(i int) {
		w.key(keys[i].e)
		w.direction(keys[i])
	})
}

func (w *viewWriter) limits(q *query) {
	if q.offset != nil {
		w.clause(" OFFSET ")
		w.expr(q.offset, false)
	}

	switch c, constant := q.limit.(*constExpr); {
	case q.limit == nil:
	case q.withTies:
		w.clause(" FETCH FIRST (")
		w.expr(q.limit, false)
		w.put(") ROWS WITH TIES")
	case constant && c.v.IsNull():
		w.clause(" LIMIT ALL")
	default:
		w.clause(" LIMIT ")
		w.expr(q.limit, false)
	}
}

func (w *viewWriter) locking(l *writtenLevel) {
	for _, lock := range l.stmt.Locking {
		for _, r := range l.relations {
			_, subquery := r.syntax.(*parser.RangeSubselect)
			named := slices.ContainsFunc(lock.Of, func(of parser.RangeVar) bool { return of.Name == r.originalName })
			if named || (lock.Of == nil && (subquery || r.relation != 0)) {
				w.clause(" FOR " + lock.Strength + " OF " + parser.QuoteIdent(r.name))
				w.putIf(lock.NoWait, " NOWAIT")
				w.putIf(lock.Skip, " SKIP LOCKED")
			}
		}
	}
}
