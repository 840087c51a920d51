package query

import (
	"slices"

	"seqd/server/sql/pgtypes"
)

// limitedOrder returns the sort keys, with their expressions, of a query that needs only its first rows. It returns
// nil if q is nil, or if reading the table in that order would not save work.
func (q *query) limitedOrder() []sortKey {
	if q == nil || q.limit == nil || len(q.on) > 0 || q.unlockable() != "" {
		return nil
	}

	order := slices.Clone(q.sort)
	for i := range order {
		order[i].e = q.targets[order[i].target]
	}

	return order
}

// usefulOrder returns the order in which the table is worth reading, or nil. An ordered scan ends early, which reduces
// the number of volatile calls in WHERE and ORDER BY. A query with such calls is therefore read in order only if it
// has the form of a queue, which is sorted by one NOT NULL integer or timestamp column.
func (c *indexChooser) usefulOrder(q *query) []sortKey {
	order := q.limitedOrder()
	if len(order) == 0 ||
		(q.where == nil && !slices.ContainsFunc(order, func(k sortKey) bool { return isVolatile(k.e) })) {
		return order
	}

	e, ok := bareColumn(order[0].e)
	if !ok || len(order) > 1 || !slotsOf(e).meets(c.own) || e.slot < c.src.slot || e.slot >= c.src.slot+c.src.width {
		return nil
	}

	column := c.rel.columns[e.slot-c.src.slot]
	if c.rel.t.ColumnAt(column.Attnum).NotNull &&
		(isInteger(column.Type) || column.Type == pgtypes.Timestamp || column.Type == pgtypes.Timestamptz) {
		return order
	}

	return nil
}

// addOrder determines by how many of the sort keys the scan orders its rows, and in which direction it must read.
func (c *indexChooser) addOrder(sc *indexScan, order []sortKey) {
	fixed := func(i int) bool { return i < len(sc.equal) && !sc.equal[i].list }
	column := 0
	directed := false
	for n, key := range order {
		if slices.ContainsFunc(sc.equal,
			func(t *indexTerm) bool { return !t.list && equivalent(t.key, bareKey(key.e)) }) {
			sc.sorted = n + 1 // All rows have the same value.
			continue
		}

		for fixed(column) {
			column++
		}

		if column == len(sc.key.exprs) || !c.src.isColumn(sc.key, column, key.e) {
			break
		}

		family := keyFamily(sc.key.types[column])
		options := sc.key.index.Columns[column]
		backward := key.desc != options.Desc
		if !keepsOrder(family) || keyFamily(key.typ) != family || (directed && backward != sc.backward) ||
			(key.nullsFirst != (options.NullsFirst != backward) && c.mayBeNull(sc, column)) {
			break
		}

		sc.sorted = n + 1
		sc.backward = backward
		directed = true
		column++
	}

	if !directed && sc.sorted < len(order) {
		sc.sorted = 0
	}
}

// mayBeNull reports whether the scan can return a row in which column i of the index is NULL.
func (c *indexChooser) mayBeNull(sc *indexScan, i int) bool {
	if column := c.rel.t.ColumnAt(sc.key.index.Columns[i].Number); column != nil && column.NotNull {
		return false
	}
	return !slices.ContainsFunc(c.terms, func(t *indexTerm) bool {
		return t.op != opIsNull && c.src.isColumn(sc.key, i, t.key)
	})
}

// useOrder lets the query take advantage of the order of the single scan. q may be nil.
func (a *indexAccess) useOrder(q *query) {
	switch sc := a.scans[0]; {
	case sc.sorted == 0:
	case sc.sorted == len(q.sort) && !sc.key.mayFail: // If a key fails, a full scan replaces the index scan.
		q.presorted = true
	case q.where == nil && q.marks == nil && !isVolatile(q.limit) && (q.offset == nil || !isVolatile(q.offset)):
		a.limited = q
	}
}

// extremes returns one ordered scan for each aggregate if the query computes only min and max. The first rows of
// these scans include all extreme values, so the aggregates need no other rows. extremes returns nil if rival, the
// best unordered scan, is more selective.
func (c *indexChooser) extremes(q *query, rival *indexScan, accept func(*indexScan) bool) (scans []*indexScan) {
	if q == nil || q.group == nil || len(q.group.keys) > 0 || q.where != nil || q.srfs != nil {
		return nil
	}

	for _, agg := range q.group.aggs {
		if (agg.fn.Name != "min" && agg.fn.Name != "max") || agg.filter != nil ||
			len(agg.orderBy) > 0 || isVolatile(agg.args[0]) {
			return nil
		}

		arg := agg.args[0]
		notNull := &nullTestExpr{info: typed(pgtypes.Bool, 0), arg: arg, not: true}
		order := []sortKey{{e: arg, typ: arg.typ(), desc: agg.fn.Name == "max"}}

		sc := newIndexChooser(c.s, c.src, append(slices.Clip(c.conds), notNull)).best(order, func(sc *indexScan) bool {
			return sc.sorted > 0 && (accept == nil || accept(sc))
		})
		if sc == nil || (rival != nil && rival.score > sc.score) {
			return nil
		}

		scans = append(scans, sc)
	}

	return scans
}
