package query

import (
	"slices"

	"seqd/server/sql/keyext"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// This file turns the conditions on a table of seqd_keys into a keyext.Filter. In its lists of values, nil means that a
// condition accepts any value, and an empty list means that it accepts none.

// lookupSteps is the number of steps without a row that a lookup takes: one for each column of the primary key.
const lookupSteps = len(keyext.Filter{})

// search starts a scan that uses the conditions of src on all columns of the primary key. The iterator must still check
// src.filter. The scan is nil if no row can match.
func (r *keysRelation) search(f *frame, src *relationSource) (Scan, error) {
	s := keysSearch{f: f, src: src, own: ownSlots(src)}

	var filter keyext.Filter
	for column := 0; r.Indexed(column); column++ {
		var err error
		if src.key != nil && src.key.column == column {
			filter[column], err = src.key.values(f)
		} else {
			filter[column], err = s.allOf(src.filter, column)
		}
		if err != nil {
			return nil, err
		}

		if filter[column] != nil && len(filter[column]) == 0 {
			return nil, nil
		}
	}

	steps := 0
	return r.scan(f.Session, filter, func() error {
		steps++
		if steps > lookupSteps {
			f.joins.visited++ // A join replaces wasteful lookups with a hash table.
		}
		return f.tick()
	})
}

// hasNarrowerKey reports whether the item is a table of seqd_keys, and one of conds restricts the last column of its
// primary key while c does not. A sequence or a key can have millions of rows, so a join should not start with c.
func (it *joinItem) hasNarrowerKey(c expr, conds []expr) bool {
	src, ok := it.src.(*relationSource)
	if !ok {
		return false
	}
	if _, keys := src.rel.(*keysRelation); !keys {
		return false
	}

	restrictsLast := func(c expr) bool {
		k := src.keyOf(c, it.own)
		return k != nil && !src.rel.Indexed(k.column+1)
	}
	return !restrictsLast(c) && slices.ContainsFunc(conds, restrictsLast)
}

// keysSearch finds the values that conditions accept for a column of src.
type keysSearch struct {
	f   *frame
	src *relationSource
	own slotSet
	// onlyConstants is set within OR, where another condition may protect an expression from rows for which it fails.
	onlyConstants bool
}

// allOf returns the values of the first condition that restricts a column. It prefers a single value to a list.
func (s keysSearch) allOf(conds []expr, column int) ([]value, error) {
	for _, wantSingle := range []bool{true, false} {
		for _, c := range conds {
			_, single := c.(*callExpr)
			if single != wantSingle || s.f.joins.suspends(c) || isVolatile(c) {
				continue
			}
			if list, err := s.accepted(c, column); list != nil || err != nil {
				return list, err
			}
		}
	}

	return nil, nil
}

// anyOf returns the values that any of the conditions accepts for a column.
func (s keysSearch) anyOf(conds []expr, column int) ([]value, error) {
	s.onlyConstants = true

	var union []value
	for _, c := range conds {
		list, err := s.allOf(conjuncts(c), column)
		if list == nil || err != nil {
			return nil, err
		}
		union = append(union, list...)
	}

	return distinctKeys(s.src.rel.Columns()[column].Type, union), nil
}

// accepted returns the values that one condition accepts for a column.
func (s keysSearch) accepted(c expr, column int) ([]value, error) {
	switch n := c.(type) {
	case *boolExpr:
		if n.or {
			return s.anyOf(n.args, column)
		}
	case *sublinkExpr:
		return s.inSubquery(n, nil, column)
	case *letExpr:
		if in, ok := n.body.(*sublinkExpr); ok {
			return s.inSubquery(in, n.arg, column)
		}
	}

	k := s.src.keyOf(c, s.own)
	if k == nil || k.column != column || (s.onlyConstants && !isRunConstant(k.e)) {
		return nil, nil
	}
	return k.values(s.f)
}

// inSubquery is like accepted for "operand IN (subquery)". The operand is nil if the left side is a row.
func (s keysSearch) inSubquery(in *sublinkExpr, operand expr, column int) ([]value, error) {
	if in.kind != parser.SubLinkAny || in.correlated || s.onlyConstants {
		return nil, nil
	}

	for i, k := range in.hashKeys() {
		if operand != nil {
			k.left = operand
		}
		if compared, ok := s.src.indexedColumn(k.left); ok && compared == column {
			return in.distinctValues(s.f, i, k)
		}
	}

	return nil, nil
}

// distinctValues returns the values that an uncorrelated subquery has for k, which is element i of its hashKeys.
func (e *sublinkExpr) distinctValues(f *frame, i int, k joinKey) ([]value, error) {
	result, err := e.results(f, 0)
	if err != nil {
		return nil, err
	}
	if list, ok := result.lists[i]; ok {
		return list, nil
	}

	list := make([]value, len(result.rows))
	for at, row := range result.rows {
		e.show(f, row)
		if list[at], err = k.right.eval(f); err != nil {
			return nil, err
		}
		if err := f.tick(); err != nil {
			return nil, err
		}
	}

	if result.share.Row(list) == nil {
		list = distinctKeys(k.typ, list)
	} else {
		list = nil // Without memory for the list, the scan reads all rows.
	}

	if result.lists == nil {
		result.lists = map[int][]value{}
	}
	result.lists[i] = list
	return list, nil
}

// values returns the values to look up.
func (k *lookupKey) values(f *frame) ([]value, error) {
	v, err := k.e.eval(f)
	switch {
	case err != nil:
		return nil, err
	case v.IsNull():
		return []value{}, nil
	case k.any:
		return distinctKeys(pgtypes.ElemOf(k.e.typ()), v.Array().Elems), nil
	}

	return []value{v}, nil
}
