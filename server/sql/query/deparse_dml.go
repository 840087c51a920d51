package query

import (
	"cmp"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// changeWriter writes INSERT, UPDATE, DELETE and MERGE in a SQL-standard function body. An analyzed modification has
// lost the form of its statement, because it includes defaults and replaces a view by its table. The writer therefore
// analyzes each clause again, and treats a view as a table. The statement must have passed the normal analysis.
type changeWriter struct {
	*viewWriter
	scope  *scope
	rel    *heapRelation
	target *writtenItem
}

// change writes a data-modifying statement. parent holds the visible WITH items, and may be nil.
func (w *viewWriter) change(stmt parser.Statement, parent *level, h heading) {
	c := &changeWriter{viewWriter: w, scope: &scope{level: &level{parent: parent}, a: w.a}}
	defer w.enter(&writtenLevel{stmt: &parser.SelectStmt{}, q: &query{}})()

	switch n := stmt.(type) {
	case *parser.InsertStmt:
		if c.begin("INSERT INTO ", n.With, &n.Relation, nil) {
			c.insert(n)
			c.returning(n.Returning, h)
		}
	case *parser.UpdateStmt:
		if c.begin("UPDATE ", n.With, &n.Relation, n.From) {
			c.set(n.Set)
			c.others("   FROM ")
			c.condition("  WHERE ", n.Where)
			c.returning(n.Returning, h)
		}
	case *parser.DeleteStmt:
		if c.begin("DELETE FROM ", n.With, &n.Relation, n.Using) {
			c.others("   USING ")
			c.condition("  WHERE ", n.Where)
			c.returning(n.Returning, h)
		}
	case *parser.MergeStmt:
		if c.begin("MERGE INTO ", n.With, &n.Relation, []parser.TableRef{n.Source}) {
			c.merge(n)
		}
	}
}

// withItem writes the statement of a WITH item. q is the query that has the WITH clause.
func (w *viewWriter) withItem(with *parser.WithClause, i int, q *query, item *cte) {
	if sel, ok := with.CTEs[i].Query.(*parser.SelectStmt); ok {
		w.query(sel, item.q, heading{})
		return
	}

	visible := q.ctes
	if !with.Recursive {
		visible = visible[:slices.Index(visible, item)]
	}

	w.change(with.CTEs[i].Query, &level{ctes: visible}, heading{})
}

// ok records the first error, and reports whether there has been none.
func (c *changeWriter) ok(err error) bool {
	c.err = cmp.Or(c.err, err)
	return c.err == nil
}

// begin analyzes the relations of a statement, and writes it up to the name of its table.
func (c *changeWriter) begin(
	verb string, with *parser.WithClause, table *parser.RangeVar, others []parser.TableRef,
) bool {
	s, l := c.scope, c.here()
	if with != nil && !c.ok(s.withClause(with)) {
		return false
	}

	found, _, err := s.lookupRelation(table)
	c.rel, _ = found.(*heapRelation)
	if err == nil && c.rel == nil {
		err = sqlstate.New(sqlstate.FeatureNotSupported,
			"seqd does not support changing a system catalog in an unquoted SQL function body")
	}
	if !c.ok(err) {
		return false
	}

	s.a.target = table
	l.stmt.From = append([]parser.TableRef{table}, others...)
	l.q.ctes = s.ctes
	l.q.from, err = s.from(l.stmt.From)
	if !c.ok(err) {
		return false
	}

	c.nameFrom(l)
	c.target = l.from[0]

	// The target cannot have column aliases.
	c.unknown = c.unknown ||
		slices.ContainsFunc(c.target.columns, func(x *writtenColumn) bool { return x.name != x.own })
	if with != nil {
		c.with(with, l.q)
	}

	c.indent += queryIndent
	c.keyword(verb)
	if own := c.relation(c.target); table.Alias != nil || c.target.name != own {
		c.put(" AS ", parser.QuoteIdent(c.target.name))
	}

	return c.err == nil
}

// others writes the relations that the statement reads in addition to its table.
func (c *changeWriter) others(clause string) {
	if rest := c.here().from[1:]; len(rest) > 0 {
		c.clause(clause)
		c.lines(len(rest), func(i int) { c.fromItem(rest[i]) })
	}
}

// condition writes a clause with a Boolean expression, unless x is nil. An empty clause continues the line.
func (c *changeWriter) condition(clause string, x parser.Expr) {
	if x == nil {
		return
	}
	if clause != "" {
		c.clause(clause)
	}
	if e, err := c.scope.condition(x, kindWhere, "WHERE"); c.ok(err) {
		c.expr(e, false)
	}
}

func (c *changeWriter) returning(r *parser.ReturningClause, h heading) {
	if r == nil {
		return
	}

	c.unknown = c.unknown || r.Aliases != nil
	targets, err := c.scope.inClause(kindReturning).targetList(r.Targets)
	if err != nil && !dependsOnLoad(err) { // The normal analysis has succeeded, so the list uses OLD or NEW.
		c.unknown = true
	} else if c.ok(err) && c.ok(c.a.resolveTargets(targets)) {
		q := &query{}
		targets.finish(c.a, q)
		c.clause("  RETURNING")
		c.targets(q, h)
	}
}

// assignee writes a column that gets a value, with its subscripts. It also makes a new function depend on the column.
func (c *changeWriter) assignee(column insertColumn) {
	own := c.rel.columns[column.at]
	c.v.bound.Use(engine.TableRef(c.rel.t.OID, own.Attnum), c.rel.t.ColumnAt(own.Attnum).Type)
	c.put(parser.QuoteIdent(own.Name))

	if !column.isPart() {
		return
	}

	whole := &constExpr{t: own.Type, mod: own.Typmod}
	if part, err := c.scope.inClause(kindUpdateSource).subscripts(whole, column.name.Indirection); c.ok(err) {
		c.subscripts(part)
	}
}

// columns resolves the targets of assignments.
func (c *changeWriter) columns(targets []parser.AssignTarget) (list []insertColumn) {
	for i := range targets {
		at, err := c.scope.assigned(c.rel, &targets[i], false)
		c.ok(err)
		list = append(list, insertColumn{at, &targets[i]})
	}
	return list
}

// value analyzes the value for a column. It returns nil for DEFAULT.
func (c *changeWriter) value(column insertColumn, from updateSource) (e expr) {
	if _, ok := from.syntax.(*parser.SetToDefault); ok {
		return nil
	}

	var err error
	e = from.e
	if e == nil {
		e, err = c.scope.inClause(kindTarget).expr(from.syntax)
	}
	if err == nil {
		e, err = c.scope.assignPart(c.rel, column.at, column.name, e)
	}
	if !c.ok(err) {
		return nil
	}

	return e
}

func (c *changeWriter) valueOrDefault(e expr) {
	if e == nil {
		c.put("DEFAULT")
	} else {
		c.single(e, false)
	}
}

func (c *changeWriter) set(list []parser.SetClause) {
	c.put(" SET ")

	c.commas(len(list), func(i int) {
		columns := c.columns(list[i].Targets)
		if sub, ok := list[i].Expr.(*parser.SubLink); ok && list[i].Row && sub.Kind == parser.SubLinkExpr {
			if q, err := c.a.query(sub.Query, c.scope.level); c.ok(err) {
				c.put("(")
				c.commas(len(columns), func(k int) { c.assignee(columns[k]) })
				c.put(") = (")
				c.query(sub.Query, q, heading{unseen: true})
				c.put(")")
			}
			return
		}

		if sources, _, err := c.scope.inClause(kindUpdateSource).sources(&list[i]); c.ok(err) {
			c.commas(len(columns), func(k int) {
				c.assignee(columns[k])
				c.put(" = ")
				c.valueOrDefault(c.value(columns[k], sources[k]))
			})
		}
	})
}

func (c *changeWriter) insert(n *parser.InsertStmt) {
	s := c.scope
	table := s.names
	s.names = nil
	c.put(" ")
	c.newRows(n)

	s.names = table
	if n.OnConflict != nil && c.err == nil {
		c.onConflict(n)
		s.names = table
	}
}

// newRows writes the column list and the source of INSERT.
func (c *changeWriter) newRows(n *parser.InsertStmt) {
	src := n.Source
	if src == nil {
		c.put("DEFAULT VALUES")
		return
	}

	columns := c.columns(n.Columns)
	if n.Columns == nil {
		for i := range c.rel.columns {
			columns = append(columns, insertColumn{at: i})
		}
	}

	if src.Values == nil || src.OrderBy != nil || src.Limit != nil || src.Offset != nil || src.With != nil {
		if q, err := c.scope.insertQuery(c.rel, columns, src, func(int, parser.Pos) error { return nil }); c.ok(err) {
			c.columnList(columns[:len(q.cols)], n.Overriding)
			c.query(src, q, heading{unseen: true})
		}
		return
	}

	var rows [][]expr
	for list := range c.scope.expandedRows(src.Values) {
		row := make([]expr, len(list))
		for i, x := range list {
			row[i] = c.value(columns[i], updateSource{syntax: x})
		}
		rows = append(rows, row)
	}

	c.columnList(columns[:len(rows[0])], n.Overriding)
	separator := ","
	if len(rows) == 1 {
		separator = ", "
		c.clause("  ")
	}

	c.put("VALUES ")
	c.commas(len(rows), func(i int) {
		c.put("(")
		for k, e := range rows[i] {
			c.putIf(k > 0, separator)
			c.valueOrDefault(e)
		}
		c.put(")")
	})
}

func (c *changeWriter) columnList(columns []insertColumn, overriding string) {
	if len(columns) > 0 {
		c.put("(")
		c.commas(len(columns), func(i int) { c.assignee(columns[i]) })
		c.put(") ")
	}
	c.putIf(overriding != "", "OVERRIDING ", strings.ToUpper(overriding), " VALUE ")
}

func (c *changeWriter) onConflict(n *parser.InsertStmt) {
	on := n.OnConflict
	s := c.scope
	c.put(" ON CONFLICT")

	if on.Constraint != "" {
		c.put(" ON CONSTRAINT ", parser.QuoteIdent(c.a.namedConstraint(c.rel.t, on.Constraint).Name))
	} else if on.Elements != nil {
		c.conflictTarget(on)
	}

	if !on.Update {
		c.put(" DO NOTHING")
		return
	}

	excluded := n.Relation
	excluded.Alias = &parser.Alias{Name: "excluded"}
	s.a.target = &excluded
	s.names = slices.Clone(s.names)

	src, err := s.from([]parser.TableRef{&excluded})
	if !c.ok(err) {
		return
	}

	c.unknown = c.nameItem(&excluded, src).name != "excluded" || c.unknown
	c.a.useColumns(c.rel.t.OID) // As in PostgreSQL, EXCLUDED depends on all columns.
	c.put(" DO UPDATE")
	c.set(on.Set)
	c.condition("  WHERE ", on.Condition)
}

// conflictTarget writes the index columns and the index predicate of ON CONFLICT, whose names are not qualified.
func (c *changeWriter) conflictTarget(on *parser.OnConflictClause) {
	defer func(name string) { c.target.name = name }(c.target.name)

	c.target.name = ""
	c.put("(")

	c.commas(len(on.Elements), func(i int) {
		x := on.Elements[i].Expr
		if name := on.Elements[i].Column; name != "" {
			x = &parser.ColumnRef{Fields: []string{name}, Pos: on.ElementsPos}
		}

		e, err := c.scope.inClause(kindIndex).expr(x)
		if !c.ok(err) {
			return
		}

		_, bare := e.(*columnExpr)
		if call, ok := e.(*callExpr); ok {
			bare = call.op == "" && !call.cast
		}

		c.putIf(!bare, "(")
		c.expr(e, false)
		c.putIf(!bare, ")")
	})

	c.put(")")
	c.condition("  WHERE ", on.Where)
}

func (c *changeWriter) merge(n *parser.MergeStmt) {
	s := c.scope
	both := s.names
	c.others("   USING ")
	c.condition("   ON ", n.On)

	for _, when := range n.When {
		words := map[parser.MergeMatch]string{
			parser.NotMatchedByTarget: "NOT MATCHED",
			parser.NotMatchedBySource: "NOT MATCHED BY SOURCE",
		}
		visible := map[parser.MergeMatch][]*namespaceItem{
			parser.Matched:            both,
			parser.NotMatchedByTarget: both[1:],
			parser.NotMatchedBySource: both[:1],
		}
		s.names = visible[when.Match]
		c.clause("   WHEN " + cmp.Or(words[when.Match], "MATCHED"))
		c.condition("    AND ", when.Condition)
		c.clause("    THEN ")

		switch {
		case when.Delete:
			c.put("DELETE")
		case when.Set != nil:
			c.put("UPDATE")
			c.set(when.Set)
		case when.Insert != nil:
			c.put("INSERT ")
			c.indent += 3
			c.newRows(when.Insert)
			c.indent -= 3
		default:
			c.put("DO NOTHING")
		}
	}

	c.unknown = c.unknown || n.Returning != nil
}
