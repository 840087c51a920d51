package query

import (
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// trail holds the SEARCH and CYCLE clauses of a recursive WITH item. These clauses add columns that record how a row
// was reached. The columns are computed from the same columns of the parent row, which is the row of the previous
// iteration that produced the row.
type trail struct {
	search *parser.SearchClause
	cycle  *parser.CycleClause
	// cols are the added columns: the sequence column of SEARCH, then the mark and path columns of CYCLE.
	cols []relColumn
	// searchBy and cycleBy are the columns that the clauses name. Their slots are indexes in the item's row.
	searchBy, cycleBy []relColumn
	// marks are the values of the mark column: first for a row that closes a cycle, then for all other rows.
	marks [2]expr
}

// newTrail determines the columns that SEARCH and CYCLE add. It runs before the item's query is analyzed, because that
// query can refer to them.
func (s *scope) newTrail(c *withItem) (*trail, error) {
	if c.Search == nil && c.Cycle == nil {
		return nil, nil
	}
	if c.self == nil {
		return nil, sqlstate.New(sqlstate.SyntaxError, "WITH query is not recursive").At(int(c.Pos))
	}

	t := &trail{search: c.Search, cycle: c.Cycle}
	if c.Search != nil {
		t.cols = []relColumn{{name: c.Search.Sequence, typ: pgtypes.ArrayOf(pgtypes.Record), typmod: -1}}
		if c.Search.BreadthFirst {
			t.cols[0].typ = pgtypes.Record
		}
	}

	if c.Cycle == nil {
		return t, nil
	}

	marks, err := s.exprs([]parser.Expr{c.Cycle.Value, c.Cycle.Default})
	if err != nil {
		return nil, err
	}

	typ, typmod, err := s.a.allToCommon(marks, "CYCLE")
	if err != nil {
		return nil, err
	}

	t.marks = [2]expr(marks)
	t.cols = append(t.cols, relColumn{name: c.Cycle.Mark, typ: typ, typmod: typmod},
		relColumn{name: c.Cycle.Path, typ: pgtypes.ArrayOf(pgtypes.Record), typmod: -1})
	return t, needEquality(typ, 0)
}

// attach adds the columns to the item's query. The recursive term passes the parent row's SEARCH and
// CYCLE columns on as its last targets.
func (t *trail) attach(c *cte) error {
	q := c.q
	n := len(c.q.cols)
	switch {
	case q.left.op != parser.SetOpNone:
		return sqlstate.New(sqlstate.FeatureNotSupported,
			"with a SEARCH or CYCLE clause, the left side of the UNION must be a SELECT")
	case q.right.op != parser.SetOpNone:
		return sqlstate.New(sqlstate.SyntaxError,
			"with a SEARCH or CYCLE clause, the right side of the UNION must be a SELECT")
	}

	if err := t.resolve(c.cols[:n]); err != nil {
		return err
	}

	parent := lastRound(q.right.from)
	if parent == nil || parent.cte != c {
		return sqlstate.Errorf(sqlstate.FeatureNotSupported,
			`with a SEARCH or CYCLE clause, the recursive reference to WITH query "%s" must be at the top level of its right-hand SELECT`, c.name)
	}

	for i, col := range t.cols {
		of := info{t: col.typ, mod: col.typmod}
		q.cols = append(q.cols, Column{Name: col.name, Type: col.typ, Typmod: col.typmod})
		q.targets = append(q.targets, &columnExpr{info: of, slot: n + i})
		q.slots++
		q.right.targets = append(q.right.targets, &columnExpr{info: of, slot: parent.slot + n + i})
		if q.right.late != nil {
			q.right.late = append(q.right.late, false)
		}
	}

	notCycle := &notCycleExpr{info: typed(pgtypes.Bool, 0)}
	if t.cycle != nil {
		notCycle.marks = []expr{q.right.targets[len(q.right.targets)-2], t.marks[0]}
	}

	q.right.where = conjunction(append(conjuncts(q.right.where), notCycle))
	return nil
}

// notCycleExpr reports whether the recursion continues from the parent row. It does unless that row closed a cycle. The
// expression has no SQL syntax, so a view that contains it is shown as it was written.
type notCycleExpr struct {
	info
	marks []expr // The parent row's mark and the mark for a cycle; nil without CYCLE.
}

func (e *notCycleExpr) eval(f *frame) (_ value, err error) {
	var v [2]value
	for i, mark := range e.marks {
		if v[i], err = mark.eval(f); err != nil || v[i].IsNull() {
			return value{}, err
		}
	}

	return pgtypes.NewBool(e.marks == nil || pgtypes.Compare(e.marks[0].typ(), v[0], v[1]) != 0), nil
}

// resolve finds the columns that the clauses name, and checks that the names of the added columns are unique.
func (t *trail) resolve(own []relColumn) (err error) {
	type added struct {
		role, name string
		at         parser.Pos
	}

	var list []added
	if c := t.search; c != nil {
		list = append(list, added{"search sequence", c.Sequence, c.Pos})
		t.searchBy, err = columnsNamed(own, c.Columns, "search", c.Pos)
	}
	if c := t.cycle; c != nil && err == nil {
		list = append(list, added{"cycle mark", c.Mark, c.Pos}, added{"cycle path", c.Path, c.Pos})
		t.cycleBy, err = columnsNamed(own, c.Columns, "cycle", c.Pos)
	}
	if err != nil {
		return err
	}

	for i, a := range list {
		if slices.ContainsFunc(own, func(c relColumn) bool { return c.name == a.name }) {
			return sqlstate.Errorf(sqlstate.SyntaxError, `%s column name "%s" already used in WITH query column list`,
				a.role, a.name).At(int(a.at))
		}
		for _, b := range list[:i] {
			if b.name == a.name {
				return sqlstate.Errorf(sqlstate.SyntaxError, "%s column name and %s column name are the same",
					b.role, a.role).At(int(b.at))
			}
		}
	}

	return nil
}

func columnsNamed(own []relColumn, names []string, clause string, at parser.Pos) (out []relColumn, err error) {
	for i, name := range names {
		found := slices.IndexFunc(own, func(c relColumn) bool { return c.name == name })
		switch {
		case found < 0:
			return nil, sqlstate.Errorf(sqlstate.SyntaxError, `%s column "%s" not in WITH query column list`,
				clause, name).At(int(at))
		case slices.Contains(names[:i], name):
			return nil, sqlstate.Errorf(sqlstate.DuplicateColumn, `%s column "%s" specified more than once`,
				clause, name).At(int(at))
		}
		out = append(out, own[found])
	}

	return out, nil
}

// extend returns the first n columns of a row, followed by the added columns.
func (t *trail) extend(f *frame, row []value, n int, hasParent bool) ([]value, error) {
	out := slices.Clip(row[:n])
	var parent [3]value
	if hasParent {
		copy(parent[:], row[len(row)-len(t.cols):])
	}

	switch {
	case t.search == nil:
	case t.search.BreadthFirst:
		depth := int64(0)
		if r := parent[0].Record(); r != nil {
			depth = r.Fields[0].Int() + 1
		}
		first := pgtypes.RecordValue{
			Names:  []string{"*DEPTH*"},
			Types:  []pgtypes.OID{pgtypes.Int8},
			Fields: []value{pgtypes.NewInt(depth)},
		}
		out = append(out, withFields(first, t.searchBy, row))
	default:
		out = append(out, pgtypes.List(pgtypes.Record,
			append(stepsOf(parent[0]), withFields(pgtypes.RecordValue{}, t.searchBy, row))))
	}

	if t.cycle == nil {
		return out, nil
	}

	steps := stepsOf(parent[len(t.cols)-1])
	step := withFields(pgtypes.RecordValue{}, t.cycleBy, row)
	which := t.marks[1]
	if slices.ContainsFunc(steps,
		func(v value) bool { return pgtypes.CompareMetered(f.Meter(), pgtypes.Record, v, step) == 0 }) {
		which = t.marks[0]
	}

	mark, err := which.eval(f)
	return append(out, mark, pgtypes.List(pgtypes.Record, append(steps, step))), err
}

// withFields returns the record r with the given columns of row appended.
func withFields(r pgtypes.RecordValue, columns []relColumn, row []value) value {
	for _, c := range columns {
		r.Names = append(r.Names, c.name)
		r.Types = append(r.Types, c.typ)
		r.Fields = append(r.Fields, row[c.slot])
	}
	return pgtypes.NewRecord(&r)
}

// stepsOf returns the elements of a path. Appending to the result does not modify the path.
func stepsOf(path value) []value {
	if path.IsNull() {
		return nil
	}
	return slices.Clip(path.Array().Elems)
}
