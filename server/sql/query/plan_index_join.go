package query

import (
	"slices"

	"seqd/server/sql/parser"
)

// tableKeyOf returns a key if a condition is likely to select few rows of a table through an index. Join ordering uses
// it as an estimate, and useIndexes later chooses the index from all conditions together.
func (src *relationSource) tableKeyOf(rel *heapRelation, c expr, own slotSet) *lookupKey {
	if len(rel.indexes) == 0 {
		return nil
	}

	for _, t := range termsOf(nil, own, c) {
		for _, k := range rel.indexes {
			if t.op == "=" && k.where == nil && src.isColumn(k, 0, t.key) && (len(k.exprs) == 1 || t.varies()) {
				return &lookupKey{column: -1, e: t.value, any: t.list, cond: c}
			}
		}
	}

	return nil
}

// analyzeJoinedIndexes makes the expression indexes of joined tables available to join ordering.
func (p *planner) analyzeJoinedIndexes(src source) {
	j, ok := src.(*joinSource)
	if !ok {
		return
	}

	for _, side := range [...]source{j.left, j.right} {
		if n, ok := side.(*relationSource); ok {
			if rel, ok := n.rel.(*heapRelation); ok {
				rel.analyzeIndexes(p.s)
			}
		}
		p.analyzeJoinedIndexes(side)
	}
}

// fewProbes is the number of left rows up to which repeating an unselective index scan is as cheap as a hash join.
const fewProbes = 8

// joinThroughIndex decides whether a join searches an index of its right table for each left row. Join ordering
// looks at one equality at a time, whereas this method also considers ranges and keys of several columns.
func (p *planner) joinThroughIndex(j *joinSource) {
	p.checkpoint()
	if j.lateral || (j.kind != parser.JoinInner && j.kind != parser.JoinLeft) || (j.on != nil && isVolatile(j.on)) {
		return
	}

	sc, conds := p.probe(j, j.right, j.left)
	if sc == nil && j.kind == parser.JoinInner && j.merged == nil && len(j.keys) == 0 &&
		p.sizeOf(j.left) > heapOrderRows {
		sc, conds = p.probe(j, j.left, j.right)
		if sc != nil {
			j.left, j.right = j.right, j.left
		}
	}

	if sc == nil {
		return
	}

	right, rows := j.right.(*relationSource), p.sizeOf(j.left)

	// A hash table is better than the scan if it evaluates an equality that the scan does not.
	unused := slices.ContainsFunc(j.origin, func(c expr) bool { return !sc.uses(c) })
	switch {
	case len(j.keys) == 0, !unused && slices.ContainsFunc(sc.bounds, (*indexTerm).varies):
	case j.probes, unused && !sc.unique() && rows > fewProbes, !lookupPays(right, p.sizeOf(right), rows):
		return
	}

	j.on = conjunction(slices.DeleteFunc(conjuncts(j.on), func(c expr) bool { return slices.Contains(conds, c) }))
	right.filter = conds
	j.keys = nil
	j.origin = nil
	j.lateral = true
	j.probes = false
}

// probe returns the best index scan of the join's side inner, and all conditions on that side. It returns a nil scan
// unless the scan searches for values from the side outer.
func (p *planner) probe(j *joinSource, inner, outer source) (*indexScan, []expr) {
	src, ok := inner.(*relationSource)
	if !ok {
		return nil, nil
	}

	own := ownSlots(src)
	other := ownSlots(outer)
	ownProbes := joinWork{building: []*joinSource{j}} // j.origin has the same conditions without probes.
	conds := slices.Concat(slices.DeleteFunc(slices.Clone(src.filter), ownProbes.suspends), j.origin,
		slices.DeleteFunc(conjuncts(j.on), func(c expr) bool { return !slotsOf(c).meets(own) }))

	c := newIndexChooser(p.s, src, conds)
	if c == nil {
		return nil, nil
	}

	joins := func(t *indexTerm) bool { return t.value != nil && slotsOf(t.value).meets(other) }
	sc := c.best(nil, nil)

	// Ranges can overlap. A correlated subquery in the filter would then run many times for the same row.
	if sc != nil && (slices.ContainsFunc(sc.equal, joins) ||
		(slices.ContainsFunc(sc.bounds, joins) && !slices.ContainsFunc(src.filter, runsSubquery))) {
		return sc, conds
	}
	if sc != nil && sc.unique() {
		return nil, nil
	}
	if scans := c.union(); len(scans) > 0 && len(j.keys) == 0 && slices.ContainsFunc(scans[0].equal, joins) {
		return scans[0], conds
	}

	return nil, nil
}

// runsSubquery reports whether a condition runs a subquery each time that it is evaluated.
func runsSubquery(c expr) bool {
	return anyExpr(c, func(e expr) bool {
		n, ok := e.(*sublinkExpr)
		return ok && n.correlated
	})
}
