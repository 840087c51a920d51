package query

import (
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// update analyzes UPDATE (transformUpdateStmt).
func (s *scope) update(m *modification, stmt *parser.UpdateStmt) error {
	rel, err := s.changed(m, verbUpdate, &stmt.Relation, stmt.From, stmt.Cursor)
	if err != nil {
		return err
	}
	if m.set, err = s.setClauses(m, rel, stmt.Set); err != nil {
		return err
	}

	if m.catalog != nil {
		if err := m.finishCatalogUpdate(stmt.Set); err != nil {
			return err
		}
	}

	if stmt.Where != nil {
		if m.q.where, err = s.condition(stmt.Where, kindWhere, "WHERE"); err != nil {
			return err
		}
	}

	return s.returning(m, stmt.Returning)
}

// delete analyzes DELETE (transformDeleteStmt).
func (s *scope) delete(m *modification, stmt *parser.DeleteStmt) error {
	_, err := s.changed(m, verbDelete, &stmt.Relation, stmt.Using, stmt.Cursor)
	if err != nil {
		return err
	}

	if stmt.Where != nil {
		if m.q.where, err = s.condition(stmt.Where, kindWhere, "WHERE"); err != nil {
			return err
		}
	}

	return s.returning(m, stmt.Returning)
}

// changed analyzes the target table, and builds a FROM list of that table followed by the other relations.
func (s *scope) changed(
	m *modification, v verb, n *parser.RangeVar, others []parser.TableRef, cursor string,
) (*heapRelation, error) {
	if cursor != "" {
		return nil, unsupported("WHERE CURRENT OF", n.Pos)
	}

	rel, err := s.target(m, v, n)
	if err != nil {
		return nil, err
	}

	s.a.target = n
	if m.q.from, err = s.from(append([]parser.TableRef{n}, others...)); err != nil {
		return nil, err
	}

	src := m.q.from
	for {
		j, ok := src.(*joinSource)
		if !ok {
			break
		}
		src = j.left
	}

	m.table = src.(*relationSource)
	if m.keyTable != "" {
		m.readAllColumns()
	} else if m.catalog == nil { // The rows of a system catalog have no numbers.
		m.number = s.newSlots(1)
		m.table.number = m.number + 1
	}

	for i := range s.a.reads {
		if s.a.reads[i].source == m.table {
			s.a.reads[i].changed = true
		}
	}

	return rel, nil
}

// setClauses analyzes the assignments of UPDATE.
func (s *scope) setClauses(m *modification, rel *heapRelation, list []parser.SetClause) (set []assignment, err error) {
	access := &s.a.changes[len(s.a.changes)-1]
	access.columns = []int16{}
	in := s.inClause(kindUpdateSource)
	for i := range list {
		sources, row, err := in.sources(&list[i])
		if err != nil {
			return nil, err
		}
		if row != nil {
			set = append([]assignment{{column: inCell, target: len(m.q.targets), old: row.cell}}, set...)
			m.q.targets = append(m.q.targets, row.e)
		}

		for k := range list[i].Targets {
			t := &list[i].Targets[k]
			column, err := s.assigned(rel, t, true)
			if err != nil {
				return nil, err
			}

			part := len(t.Indirection) > 0
			at := slices.IndexFunc(set, func(have assignment) bool { return have.column == column })
			if at >= 0 && (!part || set[at].old == nil) {
				return nil, sqlstate.Errorf(sqlstate.SyntaxError, "multiple assignments to same column \"%s\"", t.Name)
			}

			e, err := s.updateValue(in, rel, column, t, sources[k])
			if err != nil {
				return nil, err
			}

			if at < 0 {
				access.columns = append(access.columns, rel.columns[column].Attnum)
				at = len(set)
				set = append(set, assignment{column: column, target: len(m.q.targets)})
				m.q.targets = append(m.q.targets, e)

				if part {
					c := rel.columns[column]
					set[at].old = &cellExpr{t: c.Type, mod: c.Typmod, at: t.Pos, slot: s.a.newCell()}
					m.q.targets[set[at].target] = set[at].old
				}
			}

			if part {
				whole := &m.q.targets[set[at].target]
				if *whole, err = in.storePart(rel, column, t, *whole, e); err != nil {
					return nil, err
				}
			}
		}
	}

	for _, have := range set {
		if have.column == inCell {
			continue
		}
		whole := &m.q.targets[have.target]
		if *whole, err = s.wholeDomain(rel, have.column, *whole); err != nil {
			return nil, err
		}
	}

	return m.inColumnOrder(set), nil
}

// updateValue analyzes the new value of a column.
func (s *scope) updateValue(
	in *scope, rel *heapRelation, column int, t *parser.AssignTarget, from updateSource,
) (expr, error) {
	if _, ok := from.syntax.(*parser.SetToDefault); ok {
		if len(t.Indirection) > 0 {
			return nil, errPartDefault(t)
		}
		return s.updateDefault(rel, column)
	}

	if err := rejectUpdate(rel, column); err != nil {
		return nil, err
	}

	e := from.e
	if e == nil {
		var err error
		if e, err = in.expr(from.syntax); err != nil {
			return nil, err
		}
	}

	return s.assignPart(rel, column, t, e)
}

// updateSource is the new value of a column, either as syntax that is analyzed later or as an analyzed expression.
type updateSource struct {
	syntax parser.Expr
	e      expr
}

// sourceRow is a subquery whose row gives values to several columns. It is computed once, into a cell.
type sourceRow struct {
	e    expr
	cell *cellExpr
}

// sources returns the value for each column of a SET clause (transformMultiAssignRef).
func (s *scope) sources(c *parser.SetClause) (list []updateSource, row *sourceRow, err error) {
	if !c.Row {
		return []updateSource{{syntax: c.Expr}}, nil, nil
	}

	switch x := c.Expr.(type) {
	case *parser.RowExpr:
		list, err = s.fieldsOfRow(x)
	case *parser.SubLink:
		if x.Kind == parser.SubLinkExpr {
			list, row, err = s.columnsOfQuery(x)
		}
	}

	if list == nil && err == nil && len(c.Targets) == 1 {
		list = []updateSource{{syntax: c.Expr}}
	}

	switch {
	case err != nil:
		return nil, nil, err
	case list == nil:
		return nil, nil, sqlstate.New(sqlstate.FeatureNotSupported,
			"source for a multiple-column UPDATE item must be a sub-SELECT or ROW() expression").
			At(int(c.Expr.Location()))
	case len(list) != len(c.Targets):
		return nil, nil, sqlstate.New(sqlstate.SyntaxError, "number of columns does not match number of values").
			At(int(c.Expr.Location()))
	}

	return list, row, nil
}

// fieldsOfRow returns the fields of ROW(…), with x.* expanded.
func (s *scope) fieldsOfRow(x *parser.RowExpr) (list []updateSource, err error) {
	for _, a := range x.Args {
		if c, ok := a.(*parser.ColumnRef); !ok || !c.Star {
			list = append(list, updateSource{syntax: a})
			continue
		}

		e, err := s.expr(&parser.RowExpr{Args: []parser.Expr{a}, Pos: x.Pos})
		if err != nil {
			return nil, err
		}

		for _, field := range e.(*rowExpr).args {
			list = append(list, updateSource{e: field})
		}
	}

	return list, nil
}

// columnsOfQuery returns the columns of a subquery. It rewrites the subquery to return its row as one value, so that it
// runs only once for all columns.
func (s *scope) columnsOfQuery(x *parser.SubLink) (list []updateSource, row *sourceRow, err error) {
	const name = "*SELECT*"
	whole := *x
	whole.Query = &parser.SelectStmt{
		Pos:     x.Query.Pos,
		Targets: []parser.ResTarget{{Expr: &parser.ColumnRef{Fields: []string{name}, Pos: x.Pos}}},
		From: []parser.TableRef{&parser.RangeSubselect{
			Query: x.Query,
			Alias: &parser.Alias{Name: name},
			Pos:   x.Pos,
		}},
	}

	e, err := s.expr(&whole)
	if err != nil {
		return nil, nil, err
	}

	row = &sourceRow{e, &cellExpr{info: typed(pgtypes.Record, x.Pos), slot: s.a.newCell()}}
	for i, c := range e.(*sublinkExpr).q.targets[0].(*rowExpr).args {
		list = append(list, updateSource{e: &fieldExpr{
			t:     c.typ(),
			mod:   c.typmod(),
			at:    x.Pos,
			dom:   s.a.domainOf(c),
			arg:   row.cell,
			index: i,
		}})
	}

	return list, row, nil
}

var systemNames = []string{"tableoid", "cmax", "xmax", "cmin", "xmin", "ctid"}
