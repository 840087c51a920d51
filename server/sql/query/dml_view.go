package query

import (
	"maps"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// viewTarget is a view that a statement modifies. The statement is analyzed as a statement on the base table, using the
// view's column names. A computed column of the view gets a slot that is never filled, because computeColumns finally
// replaces each reference to that slot with the column's expression.
type viewTarget struct {
	stack viewStack
	verb  verb
	rel   *heapRelation
	read  columnUse // The columns that the statement reads from the topmost view.
	// table is the changed row with the table's own names. seen holds the row as each view in the stack names it.
	table    *namespaceItem
	seen     []*namespaceItem
	computed map[int]computedColumn // by slot
	// assigned maps the table's number of each assigned column to its number in the topmost view.
	assigned map[int16]int16
}

// computedColumn is a view column that is not a plain column of the underlying relation.
type computedColumn struct {
	layer  *viewLayer
	from   *namespaceItem
	target parser.ResTarget
	field  int // Index among the columns that the target expands to.
	// exists is set for a column of OLD or NEW. It is NULL if that row does not exist.
	exists *relColumn
}

// viewCheck is the condition of a view WITH CHECK OPTION, which is a target of the statement's query.
type viewCheck struct {
	view   string
	target int
}

// targetView redirects the statement from a view to its base table.
func (s *scope) targetView(t *engine.Table, v verb) (*heapRelation, error) {
	stack, table, err := stackOf(s.a.unbound(), t, v)
	if err != nil {
		return nil, err
	}

	through := &viewTarget{
		stack:    stack,
		verb:     v,
		rel:      newHeapRelation(s.a.s.Database(), table),
		computed: map[int]computedColumn{},
		assigned: map[int16]int16{},
	}
	s.a.reads = append(s.a.reads, readRelation{relation: t.OID, use: &through.read, when: &through.read})
	for _, l := range stack {
		s.a.reads = append(s.a.reads, readRelation{relation: l.below, as: l.reader(), use: l.read, when: &through.read})
	}

	s.through = through
	return through.rel, nil
}

// over analyzes a part of a view's query, for use at a subquery nesting level of depth within the statement.
func (a *analyzer) over(l *viewLayer, from *namespaceItem, depth int, analyse func(*scope) error) error {
	in := &level{names: []*namespaceItem{from}}
	for range depth {
		in = &level{parent: in}
	}
	return a.within(l.viewSession, func() error { return analyse(&scope{level: in, a: a}) })
}

// asView gives a row of the changed table the columns of the view that the statement names, if it names one.
func (s *scope) asView(r *namespaceItem) error {
	through := s.through
	if through == nil {
		return nil
	}

	table := *r
	seen := make([]*namespaceItem, len(through.stack))
	for i, l := range slices.Backward(through.stack) {
		seen[i] = &namespaceItem{name: l.from.Name, relName: l.from.Name, columns: r.columns, system: r.system}
		r.columns = nil
		r.system = nil
		r.schema = l.t.Schema
		err := s.a.over(l, seen[i], 0, func(in *scope) (err error) {
			s.asBound(l.from, seen[i])
			if err = in.alias(seen[i], l.from.Alias, 0); err == nil {
				r.columns, err = s.layerColumns(l, in)
			}
			return err
		})
		if err != nil {
			return err
		}
	}

	if through.table == nil { // A second call is for EXCLUDED, which needs no privilege.
		through.table = &table
		through.seen = seen
		through.read.watch(r)
	}

	return nil
}

// layerColumns returns the columns of a view in terms of the single row that is in scope.
func (s *scope) layerColumns(l *viewLayer, in *scope) (columns []relColumn, err error) {
	defer func(n int) { s.a.reads = s.a.reads[:n] }(len(s.a.reads)) // a subquery needs privileges only if it is used

	for _, target := range l.stmt.Targets {
		list, err := in.targetList([]parser.ResTarget{target})
		if err != nil {
			return nil, err
		}

		for field, item := range list.items {
			own := &l.t.Columns[len(columns)]
			c := relColumn{
				name:      own.Name,
				typ:       pgtypes.OID(own.Type),
				typmod:    own.Typmod,
				domain:    s.a.domainOf(item.e),
				collation: s.a.columnCollationOf(item.e),
				tableOID:  uint32(l.t.OID),
				attnum:    int16(len(columns) + 1),
			}
			if below, ok := item.e.(*columnExpr); ok {
				c.slot = below.slot
			} else {
				c.slot = s.newSlots(1)
				s.through.computed[c.slot] = computedColumn{layer: l, from: in.names[0], target: target, field: field}
			}

			columns = append(columns, c)
		}
	}

	return columns, nil
}

// place returns the index of the table column that an assignment to a view column refers to.
func (through *viewTarget) place(t *parser.AssignTarget) (int, error) {
	view := through.stack[0].t
	_, own := view.Column(t.Name)
	if own == 0 {
		return 0, sqlstate.Errorf(sqlstate.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist",
			t.Name, view.Name).At(int(t.Pos))
	}

	number, err := through.stack.column(own, through.verb)
	if err != nil {
		return 0, err
	}
	if before := through.assigned[number]; before != 0 && before != own {
		return 0, sqlstate.Errorf(sqlstate.SyntaxError, "multiple assignments to same column \"%s\"",
			through.rel.t.Columns[number-1].Name)
	}

	through.assigned[number] = own
	return through.rel.place(number), nil
}

// fill resolves the leading columns of the view, for an INSERT without a column list.
func (through *viewTarget) fill(columns []insertColumn) (err error) {
	for i := range columns {
		columns[i].at, err = through.place(&parser.AssignTarget{Name: through.stack[0].t.Columns[i].Name})
		if err != nil {
			return err
		}
	}
	return nil
}

// nameOf returns the name by which the statement knows a column that it assigns to.
func (through *viewTarget) nameOf(c RelationColumn) string {
	if through == nil || through.assigned[c.Attnum] == 0 {
		return c.Name
	}
	return through.stack[0].t.Columns[through.assigned[c.Attnum]-1].Name
}

// insertDefault analyzes the default for a column of a new row. It uses the default of the topmost view that has one,
// or else the table's default.
func (s *scope) insertDefault(rel *heapRelation, column int) (expr, error) {
	if s.through == nil {
		return s.a.defaultOf(rel, column)
	}

	for i, l := range s.through.stack {
		for k := range l.t.Columns {
			if l.t.Columns[k].Default == nil {
				continue
			}

			number, err := s.through.stack[i:].column(int16(k+1), verbInsert)
			if err != nil {
				return nil, err
			}
			if number != rel.columns[column].Attnum {
				continue
			}
			if err := rejectValue(rel, column, ""); err != nil {
				return nil, err
			}

			return s.a.defaultOf(newHeapRelation(s.a.s.Database(), l.t), k)
		}
	}

	return s.a.defaultOf(rel, column)
}

// updateDefault analyzes SET column = DEFAULT. Through a view it is the view's own default, or NULL.
func (s *scope) updateDefault(rel *heapRelation, column int) (expr, error) {
	if s.through == nil {
		return s.a.defaultOf(rel, column)
	}
	if err := rejectUpdate(rel, column); err != nil {
		return nil, err
	}

	own := s.through.assigned[rel.columns[column].Attnum]
	return s.a.defaultOf(newHeapRelation(s.a.s.Database(), s.through.stack[0].t), int(own-1))
}

// viewPrivileges replaces the most recently recorded privilege check on the table with one check for each view and for
// the table. Below the topmost view, each check applies to the role with which the view above accesses the relation.
// Call it at the end of each list of assignments.
func (s *scope) viewPrivileges() {
	through := s.through
	if through == nil {
		return
	}

	last := &s.a.changes[len(s.a.changes)-1]
	last.table, last.columns = through.stack[0].t.OID, slices.Collect(maps.Values(through.assigned))
	above := *last
	for _, l := range through.stack {
		below := rowAccess{table: l.below, privilege: above.privilege, as: l.reader()}
		for _, number := range above.columns {
			below.columns = append(below.columns, l.columns[number-1].number)
		}
		s.a.changes = append(s.a.changes, below)
		above = below
	}

	clear(through.assigned)
}

// viewConditions adds the conditions of the views to the statement: to its WHERE, and as checks of new rows.
func (s *scope) viewConditions(m *modification) error {
	if s.through == nil {
		return nil
	}

	s.viewPrivileges()
	cascaded := false
	for i, l := range s.through.stack {
		option := strings.ToLower(l.t.View.Option("check_option"))
		cascaded = cascaded || option == "cascaded"
		if l.stmt.Where == nil {
			continue
		}

		err := s.a.over(l, s.through.seen[i], 0, func(in *scope) error {
			if m.verb != verbDelete && (cascaded || option != "") {
				check, err := in.condition(l.stmt.Where, kindWhere, "WHERE")
				if err != nil {
					return err
				}
				m.viewChecks = append(m.viewChecks, viewCheck{l.t.Name, len(m.q.targets)})
				m.q.targets = append(m.q.targets, check)
			}

			if m.verb == verbInsert {
				return nil
			}

			shown, err := in.condition(l.stmt.Where, kindWhere, "WHERE")
			if err == nil {
				m.q.where = s.through.restrict(shown, m.q.where, l.is("security_barrier"))
			}

			return err
		})
		if err != nil {
			return err
		}
	}

	return nil
}

// restrict combines a view's condition (shown) with the conditions above it. For a security_barrier view, conditions
// that could leak a row by failing are evaluated only for rows that pass the view's condition.
func (through *viewTarget) restrict(shown, above expr, barrier bool) expr {
	var free, guarded []expr
	for _, c := range conjuncts(above) {
		if barrier && anyExpr(c, through.mayLeak) {
			guarded = append(guarded, c)
		} else {
			free = append(free, c)
		}
	}

	if guarded != nil {
		boolean := typed(pgtypes.Bool, 0)
		shown = &caseExpr{
			info:  boolean,
			whens: []caseWhen{{shown, conjunction(guarded)}},
			els:   &constExpr{info: boolean, v: pgtypes.NewBool(false)},
		}
	}

	return conjunction(append(conjuncts(shown), free...))
}

func (through *viewTarget) mayLeak(e expr) bool {
	switch n := e.(type) {
	case *constExpr, *paramExpr, *relabelExpr:
		return false
	case *columnExpr:
		_, computed := through.computed[n.slot]
		return computed
	case *callExpr:
		return equalityType(n) == 0
	}

	return true
}

// computeColumns puts the expressions of the views' computed columns where the statement refers to them.
func (s *scope) computeColumns(q *query) (err error) {
	if s.through == nil || len(s.through.computed) == 0 {
		return nil
	}

	var visit func(depth int) func(*expr)
	visit = func(depth int) func(*expr) {
		return func(e *expr) {
			if *e == nil || err != nil {
				return
			}

			switch n := (*e).(type) {
			case *columnExpr:
				if c, ok := s.through.computed[n.slot]; ok && n.level == depth {
					*e, err = c.analyse(s.a, depth)
					visit(depth)(e)
				}
				return
			case *groupExpr:
				visit(depth)(&n.orig)
			case *sublinkExpr:
				n.q.walkAll(depth+1, visit)
			}

			visitChildren(*e, visit(depth))
		}
	}

	q.walkAll(0, visit)
	return err
}

func (c *computedColumn) analyse(a *analyzer, depth int) (e expr, err error) {
	err = a.over(c.layer, c.from, depth, func(in *scope) error {
		list, err := in.targetList([]parser.ResTarget{c.target})
		if err == nil {
			err = a.resolveTargets(list)
			e = list.items[c.field].e
		}
		return err
	})
	if err == nil && c.exists != nil {
		exists := &nullTestExpr{info: typed(pgtypes.Bool, 0), arg: columnNode(c.exists, nil, depth, 0), not: true}
		result := info{t: e.typ(), mod: e.typmod(), at: e.pos()}
		e = &caseExpr{info: result, whens: []caseWhen{{exists, e}}, els: &constExpr{info: result}}
	}

	return e, err
}

// checkViews rejects the row that was just written if it would not be visible in a view that has WITH CHECK OPTION. The
// innermost view is checked first.
func (c *changer) checkViews(number uint32) error {
	for _, check := range slices.Backward(c.viewChecks) {
		c.see(number)
		shown, err := c.q.targets[check.target].eval(c.f)
		if err != nil {
			return err
		}
		if shown.Bool() {
			continue
		}

		refused := sqlstate.Errorf(sqlstate.WithCheckOptionViolation,
			"new row violates check option for view \"%s\"", check.view)
		if row := describeRow(c.t.f, c.t.rel); row != "" {
			refused = refused.WithDetail("Failing row contains %s.", row)
		}

		return refused
	}

	return nil
}
