package query

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// wholeRow returns the expression for a relation name that is used as a value. This is the relation's whole row or, for
// a scalar function in FROM, the function's value.
func (s *scope) wholeRow(r *namespaceItem, lvl int, at parser.Pos) (expr, error) {
	s.refer(lvl)
	if r.noRow {
		return nil, noRowType(r)
	}
	if r.scalar {
		return columnNode(&r.columns[0], r, lvl, at), nil
	}
	if err := s.a.growBy(len(r.columns), nodeSize); err != nil {
		return nil, err
	}

	row := &rowExpr{info: typed(pgtypes.Record, at)}
	if r.rowType != 0 && s.a.typesWholeRow(r.rowType) {
		row.t = r.rowType
	}

	for _, c := range s.wholeColumns(r) {
		row.args = append(row.args, columnNode(&c, r, lvl, at))
		row.names = append(row.names, c.name)
	}

	row.domains = s.a.domainsOf(row.args)
	if c := s.thereColumn(r, lvl); c != nil {
		row.there = columnNode(c, r, lvl, at)
	}

	return row, nil
}

// typesWholeRow reports whether a whole-row reference has the row type typ, instead of record. Earlier releases used
// record for all user tables, so their views can mix the rows of different tables. Those views lack the binding.
func (a *analyzer) typesWholeRow(typ pgtypes.OID) bool {
	v := a.viewing()
	if v == nil || !pgtypes.IsTableRow(typ) {
		return true
	}

	x := engine.Binding{Kind: engine.BindSetting, Written: "row types"}
	if !v.untypedRows {
		v.bound.Add(x)
	}

	return v.bound.Find(&x)
}

// thereColumn returns a column that is NULL only when an outer join found no matching row in the relation. It returns
// nil if the relation is not on the nullable side of an outer join, or if no such column is available.
func (s *scope) thereColumn(r *namespaceItem, lvl int) *relColumn {
	switch {
	case !r.nullable:
		return nil
	case r.system != nil:
		return &r.system[0] // tableoid
	case r.there == nil:
		return nil
	}

	if *r.there == 0 {
		l := s.level
		for range lvl {
			l = l.parent
		}
		*r.there = presence(l.newSlots(1) + 1)
	}

	return &relColumn{name: r.name, typ: pgtypes.Bool, typmod: -1, slot: int(*r.there) - 1}
}

func noRowType(r *namespaceItem) error {
	return sqlstate.Errorf(sqlstate.WrongObjectType, `relation "%s" does not have a composite type`, r.relName)
}
