package query

import (
	"cmp"
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// insert analyzes INSERT (transformInsertStmt).
func (s *scope) insert(m *modification, stmt *parser.InsertStmt) error {
	rel, err := s.target(m, verbInsert, &stmt.Relation)
	if err != nil {
		return err
	}

	hidden := &namespaceItem{name: stmt.Relation.Name, relName: stmt.Relation.Name}
	if stmt.Relation.Alias != nil {
		hidden.name = stmt.Relation.Alias.Name
	}

	s.rels = append(s.rels, hidden) // Used for the error hint if VALUES refers to the table.
	if m.set, err = s.insertAssignments(m, rel, stmt); err != nil {
		return err
	}

	if stmt.Defaults {
		if err := s.loaderDefaults(m, rel); err != nil {
			return err
		}
	}

	// RETURNING and ON CONFLICT see the table, and nothing else of the statement.
	s.names = nil
	item := s.row(m, rel, &stmt.Relation)
	if err := s.asTarget(&stmt.Relation, item); err != nil {
		return err
	}

	s.rels[len(s.rels)-1] = item
	if stmt.OnConflict != nil {
		if err := s.conflictClause(m, rel, item, stmt); err != nil {
			return err
		}
	}

	s.names = []*namespaceItem{item}
	if stmt.Where != nil {
		if m.q.where, err = s.condition(stmt.Where, kindWhere, "WHERE"); err != nil {
			return err
		}
	}

	return s.returning(m, stmt.Returning)
}

// insertAssignments analyzes the value for each column of a new row.
func (s *scope) insertAssignments(
	m *modification, rel *heapRelation, stmt *parser.InsertStmt,
) (set []assignment, err error) {
	columns, err := s.insertColumns(rel, stmt)
	if err != nil {
		return nil, err
	}

	given, err := s.insertSource(m, rel, columns, stmt)
	if err != nil {
		return nil, err
	}

	set, m.q.targets = make([]assignment, 0, len(rel.columns)), slices.Grow(m.q.targets, len(rel.columns)+1)
	for i := range rel.columns {
		e := given[i]
		if e == nil {
			if e, err = s.insertDefault(rel, i); err != nil {
				return nil, err
			}
		}
		set = append(set, assignment{column: i, target: len(m.q.targets)})
		m.q.targets = append(m.q.targets, e)
	}

	return set, nil
}

// row adds the columns of the table to the rows of the query. The execution fills them.
func (s *scope) row(m *modification, rel *heapRelation, n *parser.RangeVar) *namespaceItem {
	item := &namespaceItem{
		name:       n.Name,
		relName:    n.Name,
		schema:     rel.t.Schema,
		relVisible: true,
		colVisible: true,
		pos:        n.Pos,
	}
	if n.Alias != nil {
		item.name = n.Alias.Name
		item.schema = 0
	}

	base := s.newSlots(len(rel.columns))
	item.columns = make([]relColumn, 0, len(rel.columns))
	for i, c := range rel.columns {
		item.columns = append(item.columns, relColumn{
			name:     c.Name,
			typ:      c.Type,
			typmod:   c.Typmod,
			domain:   domainAt(rel, c.Attnum),
			slot:     base + i,
			tableOID: uint32(rel.t.OID),
			attnum:   c.Attnum,
		})
	}

	src := &relationSource{rel: rel, slot: base, width: len(rel.columns), name: n.Name, alias: item.name}
	item.system, src.system = s.systemColumns(rel)

	if m.table == nil {
		m.table = src
		if s.through == nil {
			s.a.reads = append(s.a.reads, readRelation{relation: rel.t.OID, source: src, changed: true})
		}
	}

	return item
}

// insertColumn is a column, or a part of a column, to which INSERT assigns a value.
type insertColumn struct {
	at   int                  // Index in the relation's columns.
	name *parser.AssignTarget // nil if the statement names no columns
}

func (c insertColumn) isPart() bool { return c.name != nil && len(c.name.Indirection) > 0 }

// insertColumns returns the columns that the statement names, or all.
func (s *scope) insertColumns(rel *heapRelation, stmt *parser.InsertStmt) (columns []insertColumn, err error) {
	access := &s.a.changes[len(s.a.changes)-1]
	access.columns, columns = make([]int16, 0, len(stmt.Columns)), slices.Grow(columns, len(stmt.Columns))
	if stmt.Columns == nil && s.through != nil {
		return make([]insertColumn, len(s.through.stack[0].columns)), nil // see viewTarget.fill
	}

	if stmt.Columns == nil {
		for i, c := range rel.columns {
			columns = append(columns, insertColumn{at: i})
			access.columns = append(access.columns, c.Attnum)
		}
		return columns, nil
	}

	for i := range stmt.Columns {
		t := &stmt.Columns[i]
		at, err := s.assigned(rel, t, false)
		if err != nil {
			return nil, err
		}

		c := insertColumn{at, t}
		if slices.ContainsFunc(columns,
			func(o insertColumn) bool { return o.at == at && !(o.isPart() && c.isPart()) }) {
			return nil, sqlstate.Errorf(sqlstate.DuplicateColumn, "column \"%s\" specified more than once", t.Name).
				At(int(t.Pos))
		}

		columns = append(columns, c)
		access.columns = append(access.columns, rel.columns[at].Attnum)
	}

	return columns, nil
}

// insertSource analyzes where the rows come from. It returns the value of each column, nil where the
// column gets its default.
func (s *scope) insertSource(
	m *modification, rel *heapRelation, columns []insertColumn, stmt *parser.InsertStmt,
) ([]expr, error) {
	if stmt.Source == nil {
		return make([]expr, len(rel.columns)), nil
	}

	check := func(n int, at parser.Pos) error {
		if n <= len(columns) && stmt.Columns == nil && s.through != nil {
			return s.through.fill(columns[:n])
		}
		if n <= len(columns) && (n == len(columns) || stmt.Columns == nil) {
			return nil
		}
		if n > len(columns) {
			return sqlstate.New(sqlstate.SyntaxError, "INSERT has more expressions than target columns").At(int(at))
		}

		return sqlstate.New(sqlstate.SyntaxError, "INSERT has more target columns than expressions").
			At(int(stmt.Columns[n].Pos))
	}

	src := stmt.Source
	var values []expr
	if src.Values != nil && src.OrderBy == nil && src.Limit == nil && src.Offset == nil && src.With == nil {
		rows, err := s.insertValues(rel, columns, src, check, stmt.Overriding)
		if err != nil && s.a.refusedSet && len(src.Values) == 1 && m.verb == verbInsert {
			columns, src = selectOfValues(columns, src)
			return s.insertSelected(m, rel, columns, src, check, stmt.Overriding)
		}
		if err != nil {
			return nil, err
		}

		values = rows[0]
		if len(rows) > 1 { // A single row needs no valuesSource.
			slot := s.newSlots(len(values))
			m.q.from = &valuesSource{rows: rows, slot: slot}
			values = make([]expr, len(values))
			for i, e := range rows[0] {
				values[i] = &columnExpr{
					t:    e.typ(),
					mod:  e.typmod(),
					slot: slot + i,
					name: rel.columns[columns[i].at].Name,
				}
			}
		}

		return s.given(rel, columns, values, stmt.Overriding)
	}

	return s.insertSelected(m, rel, columns, src, check, stmt.Overriding)
}

// insertSelected is insertSource for the rows of a query.
func (s *scope) insertSelected(m *modification, rel *heapRelation, columns []insertColumn, src *parser.SelectStmt,
	check func(int, parser.Pos) error, overriding string) ([]expr, error) {
	q, err := s.insertQuery(rel, columns, src, check)
	if err != nil {
		return nil, err
	}

	values := make([]expr, len(q.cols))
	slot := s.newSlots(len(values))
	m.q.from = &subquerySource{q: q, slot: slot, alias: "*SELECT*"}

	for i := range values {
		at := src.Pos
		if len(src.Targets) == len(values) { // The target list contains no *.
			at = src.Targets[i].Expr.Location()
		}

		c := &columnExpr{
			t:    q.cols[i].Type,
			mod:  q.cols[i].Typmod,
			at:   at,
			dom:  q.cols[i].Domain,
			slot: slot + i,
			name: q.cols[i].Name,
		}
		if values[i], err = s.assignPart(rel, columns[i].at, columns[i].name, c); err != nil {
			return nil, err
		}
		if err := rejectValue(rel, columns[i].at, overriding); err != nil {
			return nil, err
		}
	}

	return s.given(rel, columns, values, overriding)
}

// given returns the value of each column of the relation. It combines assignments to parts of the same column.
func (s *scope) given(
	rel *heapRelation, columns []insertColumn, values []expr, overriding string,
) (given []expr, err error) {
	given = make([]expr, len(rel.columns))
	for i, e := range values {
		c := columns[i]
		if c.isPart() {
			whole := given[c.at]
			if whole == nil {
				whole = &constExpr{t: rel.columns[c.at].Type, mod: rel.columns[c.at].Typmod}
			}
			if e, err = s.inClause(kindValues).storePart(rel, c.at, c.name, whole, e); err != nil {
				return nil, err
			}
		}

		given[c.at] = e
	}

	for i, c := range rel.columns {
		if overriding == "user" && rel.t.Columns[c.Attnum-1].Identity != 0 {
			given[i] = nil // identity columns get their own values
		}
		if given[i], err = s.wholeDomain(rel, i, given[i]); err != nil {
			return nil, err
		}
	}

	return given, nil
}

// insertValues analyzes the rows of VALUES, and coerces each value to the type of its column.
func (s *scope) insertValues(
	rel *heapRelation,
	columns []insertColumn,
	src *parser.SelectStmt,
	check func(int, parser.Pos) error,
	overriding string,
) (rows [][]expr, err error) {
	in := s.inClause(kindValues)
	for list := range in.expandedRows(src.Values) {
		if len(rows) > 0 && len(list) != len(rows[0]) {
			return nil, sqlstate.New(sqlstate.SyntaxError, "VALUES lists must all be the same length").
				At(int(list[0].Location()))
		}
		if err := check(len(list), list[min(len(columns), len(list)-1)].Location()); err != nil {
			return nil, err
		}

		row, added := make([]expr, len(list)), len(list) // added counts the nodes that in.expr does not charge for.
		for i, x := range list {
			column := columns[i].at
			if _, ok := x.(*parser.SetToDefault); ok {
				if columns[i].isPart() {
					return nil, errPartDefault(columns[i].name)
				}

				if overriding == "user" && rel.t.Columns[rel.columns[column].Attnum-1].Identity != 0 {
					row[i] = &constExpr{info: typed(rel.columns[column].Type, 0)} // See scope.given.
				} else if row[i], err = s.insertDefault(rel, column); err != nil {
					return nil, err
				}

				continue
			}

			if err := rejectValue(rel, column, overriding); err != nil {
				return nil, err
			}

			e, err := in.expr(x)
			if err != nil {
				return nil, err
			}
			if row[i], err = s.assignPart(rel, column, columns[i].name, e); err != nil {
				return nil, err
			}
			if row[i] == e || isConst(row[i]) {
				added--
			}
		}

		if err := s.a.grow(nodeSize * added); err != nil {
			return nil, err
		}

		rows = append(rows, row)
	}

	return rows, nil
}

// insertQuery analyzes the query of INSERT … SELECT. Untyped literals get the type of their target column.
func (s *scope) insertQuery(
	rel *heapRelation, columns []insertColumn, src *parser.SelectStmt, check func(int, parser.Pos) error,
) (*query, error) {
	s.a.inserted = src
	q, err := s.a.query(src, s.level)
	if err != nil {
		return nil, err
	}
	if err := check(len(q.cols), src.Pos); err != nil {
		return nil, err
	}

	for i := range q.cols {
		if q.cols[i].Type != pgtypes.Unknown {
			continue
		}

		e, err := s.assignPart(rel, columns[i].at, columns[i].name, q.targets[i])
		if err != nil {
			return nil, err
		}

		q.targets[i] = e
		q.cols[i].Type, q.cols[i].Typmod, q.cols[i].Domain = e.typ(), e.typmod(), s.a.domainOf(e)
	}

	return q, nil
}

// onConflict is an analyzed ON CONFLICT clause.
type onConflict struct {
	keys     []*indexKey // The arbiter indexes; nil means all unique indexes.
	update   bool
	set      []assignment
	where    int // Index of the target that holds the condition of DO UPDATE, or -1.
	excluded int // First slot of the EXCLUDED row.
}

// conflictClause analyzes ON CONFLICT.
func (s *scope) conflictClause(m *modification, rel *heapRelation, item *namespaceItem, stmt *parser.InsertStmt) error {
	c := stmt.OnConflict
	on := &onConflict{update: c.Update, where: -1}
	m.onConflict = on

	if c.Update && c.Constraint == "" && c.Elements == nil {
		return sqlstate.New(sqlstate.SyntaxError,
			"ON CONFLICT DO UPDATE requires inference specification or constraint name").
			WithHint("For example, ON CONFLICT (column_name).").At(int(c.Pos))
	}

	var excluded *namespaceItem
	if c.Update {
		excluded = s.row(m, rel, &parser.RangeVar{Name: "excluded"})
		on.excluded = excluded.columns[0].slot
		if err := s.asTarget(&stmt.Relation, excluded); err != nil {
			return err
		}
		excluded.system = nil
		s.rels = append(s.rels, excluded)
	}

	s.names = []*namespaceItem{item}
	var err error
	if on.keys, err = s.arbiters(m, rel, c); err != nil || !c.Update {
		return err
	}

	s.viewPrivileges()
	s.a.changes = append(s.a.changes, rowAccess{
		table:     rel.t.OID,
		privilege: verbUpdate.privilege(),
		columns:   []int16{},
	})
	s.names = []*namespaceItem{item, excluded}

	if on.set, err = s.setClauses(m, rel, c.Set); err != nil {
		return err
	}

	if c.Condition != nil {
		e, err := s.condition(c.Condition, kindWhere, "WHERE")
		if err != nil {
			return err
		}
		on.where = len(m.q.targets)
		m.q.targets = append(m.q.targets, e)
	}

	return nil
}

// arbiters finds the unique indexes to which ON CONFLICT applies (infer_arbiter_indexes).
func (s *scope) arbiters(m *modification, rel *heapRelation, c *parser.OnConflictClause) ([]*indexKey, error) {
	if c.Constraint != "" {
		named := rel.t
		if s.through != nil {
			named = s.through.stack[0].t
		}

		constraint := s.a.namedConstraint(named, c.Constraint)
		if constraint == nil {
			return nil, sqlstate.Errorf(sqlstate.UndefinedObject, "constraint \"%s\" for table \"%s\" does not exist",
				c.Constraint, named.Name)
		}

		for _, k := range m.guard.keys {
			if k.index.OID == constraint.Index && constraint.Kind != engine.ConstraintForeign {
				return []*indexKey{k}, nil
			}
		}

		return nil, sqlstate.New(sqlstate.WrongObjectType, "constraint in ON CONFLICT clause has no associated index")
	}

	if c.Elements == nil {
		return nil, nil
	}

	want, err := s.inference(m, rel, c)
	if err != nil {
		return nil, err
	}

	s.useIndexNames()
	var found []*indexKey
	for _, k := range m.guard.keys {
		fits, err := s.infers(k, want)
		if err != nil {
			return nil, err
		}
		if fits {
			found = append(found, k)
		}
	}

	if found == nil && !s.a.definingBody() {
		return nil, sqlstate.New(sqlstate.InvalidColumnReference,
			"there is no unique or exclusion constraint matching the ON CONFLICT specification")
	}

	return found, nil
}

// inference is the conflict target of ON CONFLICT, from which the unique indexes are inferred.
type inference struct {
	columns []int16
	exprs   []expr
	where   []expr // The conjuncts of the WHERE clause.
}

// inference analyzes the conflict target of ON CONFLICT (transformOnConflictArbiter).
func (s *scope) inference(m *modification, rel *heapRelation, c *parser.OnConflictClause) (want inference, err error) {
	for _, e := range c.Elements {
		x := e.Expr
		if e.Column != "" {
			x = &parser.ColumnRef{Fields: []string{e.Column}, Pos: c.ElementsPos}
		}

		got, err := s.inClause(kindIndex).expr(x)
		if err != nil {
			return want, err
		}
		if err := s.a.checkCollation(e.Collation, got.typ(), c.ElementsPos); err != nil {
			return want, err
		}

		if column, ok := got.(*columnExpr); ok && column.slot < m.table.slot+m.table.width {
			want.columns = append(want.columns, rel.columns[column.slot-m.table.slot].Attnum)
		} else {
			want.exprs = append(want.exprs, got)
		}
	}

	if c.Where != nil {
		where, err := s.condition(c.Where, kindIndexWhere, "WHERE")
		if err != nil {
			return want, err
		}
		want.where = conjuncts(where)
	}

	return want, cmp.Or(s.computeColumns(&query{targets: want.exprs}), s.computeColumns(&query{targets: want.where}))
}

// infers reports whether an index has exactly the columns and expressions that ON CONFLICT names, and whether the WHERE
// of the conflict target includes every condition of the index predicate.
func (s *scope) infers(k *indexKey, want inference) (bool, error) {
	var columns []int16
	var exprs []expr
	for _, column := range k.index.Columns {
		if column.Number > 0 {
			columns = append(columns, column.Number)
			continue
		}

		e, err := s.stored(column.Expression)
		if err != nil {
			return false, err
		}

		exprs = append(exprs, e)
	}

	for _, n := range want.columns {
		if !slices.Contains(columns, n) {
			return false, nil
		}
	}

	for _, n := range columns {
		if !slices.Contains(want.columns, n) {
			return false, nil
		}
	}

	if !s.covers(exprs, want.exprs) || !s.covers(want.exprs, exprs) {
		return false, nil
	}
	if k.index.Predicate == "" {
		return true, nil
	}

	predicate, err := s.stored(k.index.Predicate)
	return err == nil && s.covers(want.where, conjuncts(predicate)), err
}

// stored analyzes a table's stored expression against the columns that are in scope.
func (s *scope) stored(text string) (e expr, err error) {
	x, err := parseExpression(s.a.s, text)
	if err != nil {
		return nil, err
	}

	err = s.a.asCatalog(func() error {
		e, err = s.inClause(kindIndex).expr(x)
		return err
	})

	return e, err
}

// covers reports whether list contains every expression in some.
func (s *scope) covers(list, some []expr) bool {
	for _, e := range some {
		text, written := deparse(e, s.a.s, false)
		if !slices.ContainsFunc(list, func(o expr) bool {
			other, ok := deparse(o, s.a.s, false)
			return sameExpr(e, o) || (written && ok && text == other)
		}) {
			return false
		}
	}

	return true
}
