package query

import (
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// cte is a WITH item (common table expression). Its query runs lazily, and produces only the rows that are read.
type cte struct {
	name    string
	q       *query // nil while it is under analysis
	columns []string
	cols    []relColumn
	index   int
	refs    int
	// shared is set if the rows are materialized, because the item has several readers or may be read repeatedly.
	shared bool
	reuse  reuse
	// trail describes the columns that SEARCH and CYCLE add. It is nil if the item has neither clause.
	trail *trail
	pos   parser.Pos
	// change is set for a data-modifying item. q then returns the rows of RETURNING.
	change *modification
}

// queries visits the item's queries.
func (c *cte) queries(visit func(*query)) { visit(c.q) }

// withClause analyzes WITH. An item can refer to the items before it or, with RECURSIVE, to all items.
func (s *scope) withClause(w *parser.WithClause) error {
	items := make([]withItem, len(w.CTEs))
	names := map[string]bool{}
	for i, c := range w.CTEs {
		if names[c.Name] {
			return sqlstate.Errorf(sqlstate.DuplicateAlias, `WITH query name "%s" specified more than once`, c.Name).
				At(int(c.Pos))
		}
		items[i].CommonTableExpr = &w.CTEs[i]
		names[c.Name] = true
	}

	if w.Recursive {
		if err := s.a.orderItems(items, names); err != nil {
			return err
		}
	}

	for i := range items {
		if err := s.withItem(&items[i]); err != nil {
			return hintAtLater(err, items[i:])
		}
	}

	return nil
}

// hintAtLater adds a detail and a hint to a missing-relation error if the name belongs to a WITH item that is not
// visible yet.
func hintAtLater(err error, later []withItem) error {
	e := sqlstate.From(err)
	for _, c := range later {
		if e.Message == namespace.NoRelation("", c.Name).Message {
			return e.WithDetail(`There is a WITH item named "%s", but it cannot be referenced from this part of the query.`, c.Name).
				WithHint("Use WITH RECURSIVE, or re-order the WITH items to remove forward references.")
		}
	}

	return err
}

func (s *scope) withItem(c *withItem) (err error) {
	item := &cte{name: c.Name, columns: c.Columns, index: len(s.ctes), pos: c.Pos}
	if item.trail, err = s.newTrail(c); err != nil {
		return err
	}

	stmt, ok := c.Query.(*parser.SelectStmt)
	if !ok {
		return s.changingItem(c.CommonTableExpr)
	}

	l := &level{parent: s.level}
	if c.self == nil {
		if item.q, err = s.a.queryIn(stmt, l); err != nil {
			return err
		}
		s.a.reuseItem(item, l)
		s.ctes = append(s.ctes, item)
		return item.setColumns(columnsOf(item.q, 0))
	}

	if s.a.recursing == nil {
		s.a.recursing = map[*parser.SelectStmt]*cte{}
	}

	s.a.recursing[stmt] = item
	s.ctes = append(s.ctes, item)
	if item.q, err = s.a.queryIn(stmt, l); err != nil {
		return err
	}

	s.a.reuseItem(item, l)
	item.q.recursive = item
	if item.trail != nil {
		return item.trail.attach(item)
	}

	return nil
}

// changingItem analyzes a data-modifying WITH item. The item runs exactly once, however often it is read.
func (s *scope) changingItem(c *parser.CommonTableExpr) error {
	if s.parent != nil {
		return sqlstate.New(sqlstate.FeatureNotSupported,
			"WITH clause containing a data-modifying statement must be at the top level").At(int(c.Pos))
	}

	item := &cte{name: c.Name, columns: c.Columns, index: len(s.ctes), pos: c.Pos, refs: 1, shared: true}
	m, err := s.a.modify(c.Query, s.level)
	if err != nil {
		return err
	}

	item.change = m
	item.q = m.q
	s.ctes = append(s.ctes, item)

	cols := columnsOf(m.q, 0)
	for i := range cols {
		cols[i].from = m.q.provenance(m.from + i) // The targets of RETURNING follow those of the change.
	}

	return item.setColumns(cols)
}

// setColumns names the item's columns.
func (c *cte) setColumns(cols []relColumn) error {
	if len(c.columns) > len(cols) {
		return sqlstate.Errorf(sqlstate.InvalidColumnReference,
			`WITH query "%s" has %d columns available but %d columns specified`,
			c.name, len(cols), len(c.columns)).At(int(c.pos))
	}

	c.cols = cols
	for i, name := range c.columns {
		cols[i].name = name
	}

	return nil
}

// startRecursion takes the item's columns from its non-recursive term, so that the recursive term can refer to them.
func (c *cte) startRecursion(left *query) error {
	cols := columnsOf(left, 0)
	for i := range cols {
		cols[i].tableOID = 0
		cols[i].attnum = 0
		if cols[i].typ == pgtypes.Unknown {
			cols[i].typ = pgtypes.Text
		}
	}

	err := c.setColumns(cols)
	if c.trail != nil {
		c.cols = append(c.cols, c.trail.cols...)
	}

	return err
}

// dropDomains gives a column its base type if the recursive term does not return the column's domain. It reports
// whether any column has changed. The term must then be analyzed again, or its unchecked values would pass as values of
// the domain. PostgreSQL rejects such a query, but views and functions from earlier releases can contain one.
func (c *cte) dropDomains(recursive *query) (changed bool) {
	for i := range min(len(c.cols), len(recursive.cols)) {
		if domain := &c.cols[i].domain; *domain != 0 && *domain != recursive.cols[i].Domain {
			*domain = 0
			changed = true
		}
	}
	return changed
}

// checkRecursion rejects a recursive term that would change the type of column i.
func (c *cte) checkRecursion(i int, left expr, typ pgtypes.OID, typmod int32) error {
	if c.cols[i].typ == typ && c.cols[i].typmod == typmod {
		return nil
	}
	return sqlstate.Errorf(sqlstate.DatatypeMismatch,
		`recursive query "%s" column %d has type %s in non-recursive term but type %s overall`,
		c.name, i+1, pgtypes.FormatTypmod(c.cols[i].typ, c.cols[i].typmod), pgtypes.FormatTypmod(typ, typmod)).
		WithHint("Cast the output of the non-recursive term to the correct type.").At(int(left.pos()))
}

// cteRef resolves a name as a WITH item of this or an enclosing query level. It returns nil if there is no such item.
func (s *scope) cteRef(n *parser.RangeVar) (source, *namespaceItem, error) {
	lvl := 0
	for l := s.level; l != nil; l = l.parent {
		if err := s.a.growBy(len(l.ctes)/64, 0); err != nil {
			return nil, nil, err
		}

		for _, c := range slices.Backward(l.ctes) {
			if c.name != n.Name {
				continue
			}
			if c.change != nil && !c.change.returns {
				return nil, nil, sqlstate.Errorf(sqlstate.FeatureNotSupported,
					"WITH query \"%s\" does not have a RETURNING clause", c.name).At(int(n.Pos))
			}
			if c.q != nil { // A recursive self-reference does not count as a reader.
				c.refs++
			}

			c.shared = c.shared || c.refs > 1 || lvl > 0
			s.referCTE(lvl)

			switch {
			case c.q == nil: // The working table changes within the item's query, which is one level below the WITH.
				s.dependOn(lvl - 1)
			case c.reuse.depends > 0:
				s.dependOn(lvl + c.reuse.depends)
			}

			src := &cteSource{cte: c, level: lvl, slot: s.newSlots(len(c.cols)), alias: n.Name, work: c.q == nil}
			r := &namespaceItem{name: n.Name, columns: slices.Clone(c.cols), there: &src.there}
			for i := range r.columns {
				r.columns[i].slot = src.slot + i
			}

			if err := s.alias(r, n.Alias, n.Pos); err != nil {
				return nil, nil, err
			}
			if c.trail != nil && lvl > 0 { // Like system columns, the added columns can be named but are not in *.
				n := len(c.cols) - len(c.trail.cols)
				r.columns, r.system = r.columns[:n], r.columns[n:]
			}

			src.alias = r.name
			return src, r, nil
		}

		lvl++
	}

	return nil, nil, nil
}

// cteState is the execution state of a WITH item. It holds the rows that have been read so far.
type cteState struct {
	it    rowIterator
	rows  [][]value
	done  bool
	share budget.Share
}

// row returns the i-th row, or nil beyond the end.
func (st *cteState) row(f *frame, i int, width int) ([]value, error) {
	for i >= len(st.rows) {
		if st.done {
			return nil, nil
		}

		row, err := st.it.next()
		if err != nil {
			return nil, err
		}

		if row == nil {
			st.done = true
			st.it.close()
			return nil, nil
		}

		if row, err = keep(&st.share, row[:width]); err != nil {
			return nil, err
		}

		st.rows = append(st.rows, row)
		if err := f.tick(); err != nil {
			return nil, err
		}
	}

	return st.rows[i], nil
}

// cteSource reads a WITH item in FROM.
type cteSource struct {
	cte   *cte
	level int
	slot  int
	alias string
	work  bool // Set for a recursive self-reference, which reads the rows of the previous iteration.
	there presence
}

type cteIterator struct {
	src   *cteSource
	f     *frame
	state *cteState
	it    rowIterator // Reads the item's query directly if the item is not shared.
	at    int
}

func (src *cteSource) open(f *frame) (tableIterator, error) {
	def := f.up(src.level)
	it := &cteIterator{src: src, f: f}
	if src.work {
		it.state = &cteState{rows: def.working[src.cte.index], done: true}
		return it, nil
	}

	if src.cte.change != nil {
		var err error
		it.state, err = f.changes.item(src.cte, def)
		return it, err
	}

	if !src.cte.shared && src.cte.reuse.holder == 0 {
		var err error
		it.it, err = src.cte.q.open(f.execution, def, nil)
		return it, err
	}

	if f.changes != nil && slices.Contains(f.changes.with, src.cte) {
		var err error
		it.state, err = f.changes.shared(src.cte, def)
		return it, err
	}

	var err error
	it.state, err = src.cte.reuse.stored(def, func() (rowIterator, error) {
		return src.cte.q.open(f.execution, def, nil)
	})
	return it, err
}

func (it *cteIterator) next() (bool, error) {
	var row []value
	var err error
	if it.it != nil {
		row, err = it.it.next()
	} else {
		row, err = it.state.row(it.f, it.at, len(it.src.cte.cols))
		it.at++
	}

	if row == nil || err != nil {
		return false, err
	}

	copy(it.f.row[it.src.slot:], row[:len(it.src.cte.cols)])
	it.src.there.note(it.f.row)
	return true, nil
}

func (it *cteIterator) close() {
	if it.it != nil {
		it.it.close()
	}
}

func (src *cteSource) walk(func(*expr), func(*query)) {}

func (src *cteSource) span(add func(slot, n int)) {
	add(src.slot, len(src.cte.cols))
	src.there.span(add)
}
