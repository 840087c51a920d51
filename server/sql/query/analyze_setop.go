package query

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

func setOpName(op parser.SetOp) string {
	switch op {
	case parser.SetOpIntersect:
		return "INTERSECT"
	case parser.SetOpExcept:
		return "EXCEPT"
	}

	return "UNION"
}

// setOperation analyzes UNION, INTERSECT, EXCEPT (transformSetOperationStmt).
func (s *scope) setOperation(stmt *parser.SelectStmt, q *query) error {
	q.op = stmt.Op
	q.all = stmt.All
	var err error
	if q.left, err = s.side(stmt.Left); err != nil {
		return err
	}

	item := s.a.recursing[stmt]
	if item != nil {
		if err := item.startRecursion(q.left); err != nil {
			return err
		}
	}

	for again := true; again; again = item != nil && item.dropDomains(q.right) {
		if q.right, err = s.side(stmt.Right); err != nil {
			return err
		}
	}

	name := setOpName(stmt.Op)
	if len(q.left.cols) != len(q.right.cols) {
		return sqlstate.Errorf(sqlstate.SyntaxError, "each %s query must have the same number of columns", name).
			At(int(firstTarget(stmt.Right)))
	}

	t := &targetList{}
	r := &namespaceItem{colVisible: true}
	base := s.newSlots(len(q.left.cols))
	for i := range q.left.cols {
		if err := s.a.grow(slotSize); err != nil {
			return err
		}

		domain := s.a.commonDomain(q.left.targets[i], q.right.targets[i])
		typ, mod, err := s.setColumn(q, i, name)
		if err != nil {
			return err
		}

		if item != nil {
			if err := item.checkRecursion(i, q.left.targets[i], typ, mod); err != nil {
				return err
			}
			domain = item.cols[i].domain
		}

		err = needEquality(typ, q.left.targets[i].pos())
		if err != nil && !(stmt.Op == parser.SetOpUnion && stmt.All) {
			return err
		}

		from := q.left.provenance(i)
		if stmt.Op != parser.SetOpExcept {
			from |= q.right.provenance(i)
		}

		r.columns = append(r.columns, relColumn{
			name:      q.left.cols[i].Name,
			typ:       typ,
			typmod:    mod,
			domain:    domain,
			slot:      base + i,
			from:      from,
			collation: max(q.left.cols[i].collation, q.right.cols[i].collation),
		})
		q.left.cols[i].Type = typ
		q.right.cols[i].Type = typ
		q.left.cols[i].Typmod = mod
		q.right.cols[i].Typmod = mod
	}

	for i := range r.columns {
		t.items = append(t.items, target{
			name: r.columns[i].name,
			e:    columnNode(&r.columns[i], r, 0, q.left.targets[i].pos()),
		})
	}

	n := len(t.items)
	s.names = []*namespaceItem{r}
	if err := s.orderBy(stmt.OrderBy, t, q); err != nil {
		return err
	}

	if len(t.items) > n {
		return sqlstate.New(sqlstate.FeatureNotSupported, "invalid UNION/INTERSECT/EXCEPT ORDER BY clause").
			WithDetail("Only result column names can be used, not expressions or functions.").
			WithHint("Add the expression/function to every SELECT, or move the UNION into a FROM clause.").
			At(int(t.items[n].e.pos()))
	}

	s.names = nil
	if err := s.limits(stmt, q); err != nil {
		return err
	}

	t.finish(s.a, q)
	q.setSortTypes()
	return nil
}

// side analyzes a side of a set operation.
func (s *scope) side(stmt *parser.SelectStmt) (*query, error) {
	q, err := (&scope{level: &level{parent: s.level}, a: s.a}).analyse(stmt, &query{side: true})
	if err == nil {
		s.rels = append(s.rels, setOpSide(q, len(s.rels)+1))
	}
	return q, err
}

// setOpSide returns a namespace item for one side of a set operation. It has PostgreSQL's name for that side, for use
// in error hints.
func setOpSide(q *query, n int) *namespaceItem {
	r := &namespaceItem{name: "*SELECT* " + itoa(n)}
	for _, c := range q.cols {
		r.columns = append(r.columns, relColumn{name: c.Name})
	}
	return r
}

func firstTarget(stmt *parser.SelectStmt) parser.Pos {
	for stmt.Op != parser.SetOpNone {
		stmt = stmt.Left
	}

	if len(stmt.Targets) > 0 {
		return stmt.Targets[0].Expr.Location()
	}
	if len(stmt.Values) > 0 {
		return stmt.Values[0][0].Location()
	}

	return stmt.Pos
}

// setColumn converts column i of both sides to their common type.
func (s *scope) setColumn(q *query, i int, name string) (pgtypes.OID, int32, error) {
	pair := []expr{q.left.targets[i], q.right.targets[i]}
	t, err := commonType(pair, name)
	if err != nil {
		return 0, -1, err
	}

	mods := [2]int32{}
	for k, side := range []*query{q.left, q.right} {
		e, err := s.a.toCommon(pair[k], t, name)
		if err != nil {
			return 0, -1, err
		}

		mods[k] = e.typmod()
		if e != pair[k] || side.targets[i].typ() != t {
			if err := side.setTarget(s.a, i, e, t); err != nil {
				return 0, -1, err
			}
		}
	}

	if mods[0] != mods[1] {
		mods[0] = -1
	}

	return t, mods[0], nil
}

// setTarget changes the type of column i in one side of a set operation. Normally it replaces the target with e. If the
// side sorts or compares by that column, or is itself a set operation, its result rows are converted afterward instead.
func (q *query) setTarget(a *analyzer, i int, e expr, t pgtypes.OID) error {
	if !q.compares(i) && q.op == parser.SetOpNone {
		q.targets[i] = e
		return nil
	}
	if q.convert == nil {
		q.convert = make([]expr, len(q.cols))
	}

	cell := &cellExpr{
		t:    q.targets[i].typ(),
		mod:  q.targets[i].typmod(),
		at:   q.targets[i].pos(),
		slot: a.newCell(),
	}
	conv, err := a.toCommon(cell, t, "UNION")
	if err != nil {
		return err
	}

	q.convert[i] = conv
	q.convertFrom = append(q.convertFrom, convertColumn{i, cell.slot})
	return nil
}

// convertColumn pairs a result column with the cell through which its conversion reads the value.
type convertColumn struct{ column, cell int }
