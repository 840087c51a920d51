package query

import (
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// query analyzes one SELECT. parent is the enclosing query level, or nil.
func (a *analyzer) query(stmt *parser.SelectStmt, parent *level) (*query, error) {
	return a.queryIn(stmt, &level{parent: parent})
}

func (a *analyzer) queryIn(stmt *parser.SelectStmt, l *level) (*query, error) {
	return (&scope{level: l, a: a}).analyse(stmt, &query{})
}

// analyse analyzes stmt into q. The scope's level must belong to this statement alone.
func (s *scope) analyse(stmt *parser.SelectStmt, q *query) (*query, error) {
	l := s.level
	outside := len(s.a.reusable)
	if err := s.a.grow(querySize); err != nil {
		return nil, err
	}

	if stmt.Into != nil {
		if q.side {
			return nil, sqlstate.New(sqlstate.SyntaxError,
				"INTO is only allowed on first SELECT of UNION/INTERSECT/EXCEPT").At(int(stmt.Into.Pos))
		}
		return nil, sqlstate.New(sqlstate.SyntaxError, "SELECT ... INTO is not allowed here").At(int(stmt.Into.Pos))
	}

	if stmt.With != nil {
		if err := s.withClause(stmt.With); err != nil {
			return nil, err
		}
	}

	var err error
	switch {
	case stmt.Op != parser.SetOpNone:
		err = s.setOperation(stmt, q)
	case stmt.Values != nil:
		err = s.valuesQuery(stmt, q)
	default:
		err = s.selectQuery(stmt, q)
	}

	if err != nil {
		return nil, err
	}

	q.ctes = l.ctes
	q.slots = l.slots
	if err := s.locking(stmt, q); err != nil {
		return nil, err
	}

	q.outerLevels = l.outerLevels
	q.readsParentRow = l.readsParentRow
	q.volatile = q.computeVolatile()
	leaveLevel(l, s.a.reusable[outside:])
	return q, nil
}

// maxTargets is the maximum number of targets in a query (PostgreSQL's MaxTupleAttributeNumber). It counts the output
// columns and the expressions that ORDER BY and GROUP BY add.
const maxTargets = 1664

func errTooManyTargets() error {
	return sqlstate.Errorf(sqlstate.TooManyColumns, "target lists can have at most %d entries", maxTargets)
}

// selectQuery analyzes a plain SELECT, in transformSelectStmt's order.
func (s *scope) selectQuery(stmt *parser.SelectStmt, q *query) error {
	var err error
	if q.from, err = s.from(stmt.From); err != nil {
		return err
	}

	s.windowDefs = stmt.Window
	targets, err := s.targetList(stmt.Targets)
	if err != nil {
		return err
	}

	if stmt.Where != nil {
		if q.where, err = s.condition(stmt.Where, kindWhere, "WHERE"); err != nil {
			return err
		}
	}

	var having expr
	if stmt.Having != nil {
		if having, err = s.condition(stmt.Having, kindHaving, "HAVING"); err != nil {
			return err
		}
	}

	return s.result(stmt, q, targets, having)
}

// result analyzes the clauses that group, order and limit the rows, and completes the targets.
func (s *scope) result(stmt *parser.SelectStmt, q *query, targets *targetList, having expr) error {
	if err := s.orderBy(stmt.OrderBy, targets, q); err != nil {
		return err
	}

	groups, err := s.groupBy(stmt, targets)
	if err != nil {
		return err
	}
	if err := s.distinct(stmt, targets, q); err != nil {
		return err
	}
	if err := s.limits(stmt, q); err != nil {
		return err
	}

	named, err := s.windowClause()
	if err != nil {
		return err
	}

	if stmt != s.a.inserted && !q.side {
		if err := s.a.resolveTargets(targets); err != nil {
			return err
		}
	}

	targets.finish(s.a, q)
	q.shapes = s.shapesOf(q.targets)
	if len(q.targets) > maxTargets {
		return errTooManyTargets()
	}

	q.windows = s.wins
	if err := s.a.orderWindows(q, groups.keys, named); err != nil {
		return err
	}

	if len(stmt.GroupBy) > 0 || len(s.aggs) > 0 || len(s.groupings) > 0 || having != nil {
		if err := s.grouping(q, groups, having, named); err != nil {
			return err
		}
	}

	q.noteNullExtended(q.targets)
	q.srfs = s.srfs
	if q.srfs != nil {
		q.stageSets()
	}

	q.setSortTypes()
	if stmt.OrderBy != nil {
		q.deferTargets()
		s.reserveSortKeys(q)
	}

	return nil
}

func (s *scope) condition(x parser.Expr, kind exprKind, name string) (expr, error) {
	e, err := s.inClause(kind).expr(x)
	if err != nil {
		return nil, err
	}
	return s.a.toBoolean(e, name)
}

// resolveTargets converts the targets whose type is still unknown, which are literals and parameters, to text
// (resolveTargetListUnknowns).
func (a *analyzer) resolveTargets(t *targetList) error {
	for i := range t.items {
		if err := a.resolveTarget(&t.items[i]); err != nil {
			return err
		}
	}
	return nil
}

func (a *analyzer) resolveTarget(t *target) (err error) {
	if t.e.typ() == pgtypes.Unknown {
		t.e, err = a.coerce(t.e, pgtypes.Text, -1, coerceImplicit, 0)
	}
	return err
}

// deferTargets marks the volatile and set-returning targets that are computed after sorting, so that they are not
// computed for rows beyond LIMIT and their values follow the sort order (PostgreSQL's make_sort_input_target).
// Set-returning functions advance in lockstep, so either all of them are deferred or none.
func (q *query) deferTargets() {
	compared := q.compared()
	early := func(i int) bool { return compared[i] || hasWindow(q.targets[i]) }
	setsWait := true
	for i, e := range q.targets {
		setsWait = setsWait && !(returnsSet(e) && early(i))
	}

	// PostgreSQL does not see the volatile calls in a subquery. It defers a subquery only for its cost, and only if
	// there is a LIMIT or another reason to defer targets.
	volatileCall := func(e expr) bool {
		c, ok := e.(*callExpr)
		return ok && c.Fn.Volatility == 'v'
	}

	late := make([]bool, len(q.targets))
	worthwhile := false
	for i, e := range q.targets {
		late[i] = !early(i) && (isVolatile(e) || (setsWait && returnsSet(e)))
		worthwhile = worthwhile || (late[i] && (q.limit != nil || returnsSet(e) || anyExpr(e, volatileCall)))
	}

	if worthwhile {
		q.late = late
	}

	for _, set := range q.sets {
		if setsWait && set.stage == beforeSort {
			set.stage = afterSort
		}
	}
}

// compares reports whether ORDER BY or DISTINCT compares the values of a target.
func (q *query) compares(target int) bool {
	return (q.distinct && len(q.on) == 0) ||
		slices.ContainsFunc(q.sort, func(k sortKey) bool { return k.target == target })
}

// compared returns the result of compares for all targets.
func (q *query) compared() []bool {
	list := slices.Repeat([]bool{q.distinct && len(q.on) == 0}, len(q.targets))
	for _, k := range q.sort {
		list[k.target] = true
	}
	return list
}

func (q *query) setSortTypes() {
	for i := range q.sort {
		q.sort[i].typ = q.targets[q.sort[i].target].typ()
	}
}

// computeVolatile reports whether running the query again may return different rows.
func (q *query) computeVolatile() bool {
	if q.left != nil && (q.left.volatile || q.right.volatile) {
		return true
	}

	for _, c := range q.ctes {
		if c.refs > 0 && c.q.volatile {
			return true
		}
	}

	v := false
	q.exprs(func(e *expr) { v = v || isVolatile(*e) })
	if q.from != nil && !v {
		q.from.walk(func(e *expr) { v = v || isVolatile(*e) }, func(sub *query) { v = v || sub.volatile })
	}

	return v
}

// exprs visits the expressions of this query level, except for the expressions in FROM.
func (q *query) exprs(visit func(*expr)) {
	visitAll(q.targets, visit)
	for _, row := range q.values {
		visitAll(row, visit)
	}

	for _, e := range []*expr{&q.where, &q.limit, &q.offset} {
		if *e != nil {
			visit(e)
		}
	}

	if q.group != nil {
		visitAll(q.group.keys, visit)
		if q.group.having != nil {
			visit(&q.group.having)
		}
		for _, agg := range q.group.aggs {
			visitChildren(agg, visit)
		}
	}
}

// valuesQuery analyzes VALUES as a statement.
func (s *scope) valuesQuery(stmt *parser.SelectStmt, q *query) error {
	rows, types, mods, err := s.valuesLists(stmt.Values)
	if err != nil {
		return err
	}

	base := s.newSlots(len(types))
	r := &namespaceItem{name: "*VALUES*", relVisible: true, colVisible: true}
	t := &targetList{}
	for i := range types {
		domain := s.a.domainOf(rows[0][i])
		if domain != 0 && slices.ContainsFunc(rows, func(row []expr) bool { return s.a.domainOf(row[i]) != domain }) {
			domain = 0
		}

		var from provenance
		collation := asDeclared
		for _, row := range rows {
			from |= provenanceOf(row[i])
			collation = max(collation, s.a.columnCollationOf(row[i]))
		}

		r.columns = append(r.columns, relColumn{
			name:      "column" + itoa(i+1),
			typ:       types[i],
			typmod:    mods[i],
			domain:    domain,
			slot:      base + i,
			from:      from,
			collation: collation,
		})
		t.items = append(t.items, target{name: r.columns[i].name, e: columnNode(&r.columns[i], r, 0, 0)})
	}

	s.names = []*namespaceItem{r}
	q.from = &valuesSource{rows: rows, slot: base}
	return s.result(stmt, q, t, nil)
}

// valuesLists analyzes the rows of VALUES and gives each column its common type.
func (s *scope) valuesLists(lists [][]parser.Expr) (rows [][]expr, types []pgtypes.OID, mods []int32, err error) {
	in := s.inClause(kindValues)
	for _, list := range lists {
		row, err := in.expressionList(list)
		if err != nil {
			return nil, nil, nil, err
		}
		if len(rows) > 0 && len(row) != len(rows[0]) {
			return nil, nil, nil, sqlstate.New(sqlstate.SyntaxError, "VALUES lists must all be the same length").
				At(int(list[0].Location()))
		}
		rows = append(rows, row)
	}

	for c := range rows[0] {
		if err := s.a.grow(nodeSize); err != nil {
			return nil, nil, nil, err
		}

		column := make([]expr, len(rows))
		for r := range rows {
			column[r] = rows[r][c]
		}

		t, mod, err := s.a.allToCommon(column, "VALUES")
		if err != nil {
			return nil, nil, nil, err
		}

		for r := range rows {
			rows[r][c] = column[r]
		}

		types = append(types, t)
		mods = append(mods, mod)
	}

	return rows, types, mods, nil
}

// limits analyzes LIMIT, OFFSET and FETCH.
func (s *scope) limits(stmt *parser.SelectStmt, q *query) error {
	one := func(x parser.Expr, kind exprKind, name string) (expr, error) {
		if x == nil {
			return nil, nil
		}

		e, err := s.inClause(kind).expr(x)
		if err != nil {
			return nil, err
		}
		if e, err = s.a.toType(e, pgtypes.Int8, name); err != nil {
			return nil, err
		}

		return e, noVariables(e, name)
	}

	var err error
	if q.offset, err = one(stmt.Offset, kindOffset, "OFFSET"); err != nil {
		return err
	}
	if q.limit, err = one(stmt.Limit, kindLimit, "LIMIT"); err != nil {
		return err
	}

	q.withTies = stmt.WithTies
	if q.withTies && isNullConst(stmt.Limit) {
		return sqlstate.New(sqlstate.InvalidRowCountInLimit,
			"row count cannot be null in FETCH FIRST ... WITH TIES clause")
	}

	return nil
}
