package query

import (
	"slices"

	"seqd/server/sql/parser"
)

// joinPool is a flattened tree of inner and left joins. It holds the items, and the conditions that can be checked as
// soon as the items that they read are joined.
type joinPool struct {
	p     *planner
	avail slotSet
	items []*joinItem
	conds []expr
}

// joinItem is one item of the pool. An outer item is the right side of a left join: its own conditions determine which
// rows match, and it yields a row of NULLs if none does.
type joinItem struct {
	src   source
	own   slotSet
	needs slotSet // Slots of other items that must be joined first.
	size  float64
	outer bool
	on    []expr
	// The remaining fields are set by link.
	links    []joinLink
	rows     float64 // Estimated number of rows that pass the item's own conditions.
	scanCost float64 // Estimated number of rows that are read to find them.
	byKey    bool    // Whether an index finds them.
	hashCost float64 // Estimated cost of building a hash table of them, for each run of the query.
	// correlated reports that a condition on the item alone reads a value from outside of the pool. searched reports
	// that such a condition is an equality.
	correlated, searched bool
	// anchor reports that the item's rows depend on a value that changes each time the query runs again.
	anchor bool
	after  []int // Indexes of the items that fill needs.
}

func (pool *joinPool) flatten(src source) {
	j, ok := src.(*joinSource)
	if ok && j.kind == parser.JoinRight && j.merged == nil {
		j.left, j.right, j.kind = j.right, j.left, parser.JoinLeft
	}
	if !ok || j.merged != nil || j.kind == parser.JoinFull || (j.on != nil && isVolatile(j.on)) {
		pool.add(&joinItem{src: src})
		return
	}

	pool.flatten(j.left)
	if j.kind != parser.JoinLeft {
		pool.flatten(j.right)
		pool.conds = append(pool.conds, conjuncts(j.on)...)
		return
	}

	pool.add(&joinItem{src: j.right, outer: true, on: conjuncts(j.on)})
}

func (pool *joinPool) add(it *joinItem) {
	pool.p.checkpoint()
	it.own = ownSlots(it.src)
	pool.p.take(2 * slotWordSize * len(it.own))
	it.needs = outsideSlots(it.src)
	for _, c := range it.on {
		it.needs = it.needs.with(slotsOf(c).without(it.own))
	}

	it.needs = it.needs.without(pool.avail)
	it.size = pool.p.sizeOf(it.src)
	pool.items = append(pool.items, it)
}

// sizeOf estimates an item's rows.
func (p *planner) sizeOf(src source) float64 {
	switch n := src.(type) {
	case *relationSource:
		if n.key != nil {
			return rowsByKey
		}
		return float64(max(1, n.rel.Size(p.s)))
	case *valuesSource:
		return float64(len(n.rows))
	case *functionSource:
		if !n.funcs[0].set {
			return 1
		}
		return setRows(&n.funcs[0])
	case *filterSource:
		return p.sizeOf(n.in)
	case *joinSource:
		return max(p.sizeOf(n.left), p.sizeOf(n.right))
	case *subquerySource:
		return p.sizeOfQuery(n.q)
	}

	return 100
}

func (p *planner) sizeOfQuery(q *query) float64 {
	switch {
	case q.op != parser.SetOpNone:
		return p.sizeOfQuery(q.left) + p.sizeOfQuery(q.right)
	case q.from == nil || (q.group != nil && len(q.group.keys) == 0):
		return 1
	}

	for _, c := range conjuncts(q.where) {
		p.step()
		if comparesWithValue(c) && p.usesIndex(q.from, c) {
			return rowsByKey
		}
	}

	return p.sizeOf(q.from)
}

// comparesWithValue reports whether a condition is an equality with a constant or parameter.
func comparesWithValue(c expr) bool {
	eq, ok := c.(*callExpr)
	return ok && equalityType(eq) != 0 && !comparesWithNoOID(c) && slices.ContainsFunc(eq.args, func(arg expr) bool {
		_, param := arg.(*paramExpr)
		return param || isConst(arg)
	})
}

// arrange joins the items one after the other.
func (pool *joinPool) arrange() source {
	pool.restrictCatalogs()
	if len(pool.items) == 1 {
		return lookUpSubqueryResult(pool.join(joined{}, pool.items[0], pool.conds))
	}

	graph := pool.graph()
	order := graph.order()
	ready := graph.schedule(order)
	var out joined
	for i, item := range order {
		pool.p.checkpoint()
		it := pool.items[item]
		out = joined{src: pool.join(out, it, ready[i]), own: out.own.with(it.own), size: max(out.size, it.size)}
		if i == 0 {
			out.size = min(pool.p.sizeOf(out.src), it.size)
		}
	}

	return out.src
}

// joined is the part of a pool that has been joined so far.
type joined struct {
	src  source
	own  slotSet
	size float64 // Estimated number of rows.
}

// join joins an item to left. ready lists the conditions that can be checked once the item is joined.
func (pool *joinPool) join(left joined, it *joinItem, ready []expr) source {
	p := pool.p
	if left.src == nil {
		return joinWithOuterRow(p.leafOrTree(it.src, ready, pool.avail))
	}

	j := &joinSource{left: left.src, right: it.src, kind: parser.JoinInner}
	j.planned = j
	matching := ready
	above := []expr(nil)
	if it.outer {
		// Conditions above a left join must also see its NULL-extended rows.
		j.kind = parser.JoinLeft
		matching = it.on
		above = ready
	}

	var into, across, on []expr
	alone := it.own.with(pool.avail)
	for _, c := range matching {
		p.checkpoint()
		switch s := slotsOf(c); {
		case isVolatile(c), !s.meets(it.own):
			on = append(on, c)
		case s.within(alone):
			into = append(into, c)
		default:
			across = append(across, c)
		}
	}

	j.lateral = outsideSlots(it.src).meets(left.own)
	moved, stay := p.chooseMethod(j, it, across, left.size)
	j.right = p.leafOrTree(it.src, append(into, moved...), pool.avail.with(left.own))
	j.on = conjunction(append(on, stay...))

	if len(above) == 0 {
		return j
	}

	return &filterSource{in: j, conds: above}
}

// chooseMethod decides how a join evaluates the conditions that read both of its sides. It returns the conditions
// that move into the right side and those that the join checks itself. The others have become keys.
func (p *planner) chooseMethod(j *joinSource, it *joinItem, conds []expr, leftRows float64) (moved, stay []expr) {
	if j.lateral {
		return conds, nil
	}

	keyIndexed := false
	otherIndexed := false
	for _, c := range conds {
		p.checkpoint()
		if p.hashKey(j, c) {
			keyIndexed = keyIndexed || p.usesIndex(it.src, c)
		} else {
			stay = append(stay, c)
			otherIndexed = otherIndexed || p.usesIndex(it.src, c)
		}
	}

	switch {
	case !repeatable(it.src):
	case keyIndexed && (!isTable(it.src) || lookupPays(it.src, it.size, leftRows)):
		j.probes = true
		return j.probeConditions(), stay
	case otherIndexed && (j.keys == nil || lookupPays(it.src, it.size, leftRows)):
		j.lateral = true
		j.keys = nil
		j.origin = nil
		return conds, nil
	}

	return nil, stay
}

// probeConditions returns the join's keys as conditions for its right side.
func (j *joinSource) probeConditions() []expr {
	conds := make([]expr, len(j.keys))
	for i, k := range j.keys {
		c := copyCall(j.origin[i].(*callExpr))
		c.args[slices.Index(c.args, k.left)] = &probeExpr{
			t:    k.left.typ(),
			mod:  k.left.typmod(),
			at:   k.left.pos(),
			arg:  k.left,
			join: j,
		}
		conds[i] = c
	}

	return conds
}

// joinWithOuterRow turns a filter that searches a WITH item or subquery for a value of an outer query into a join with
// one empty row. If the query runs often, the join replaces the searches by a hash table.
func joinWithOuterRow(planned source) source {
	filter, ok := planned.(*filterSource)
	if !ok {
		return planned
	}

	switch filter.in.(type) {
	case *cteSource, *subquerySource:
	default:
		return planned
	}

	j := &joinSource{left: &valuesSource{rows: [][]expr{{}}}, kind: parser.JoinInner, probes: true}
	var others []expr
	for _, c := range filter.conds {
		// A key is evaluated before the other conditions, so it must be a column, which cannot fail.
		if keys := correlations(filter.in, []expr{c}); keys != nil && isBareColumn(keys[0].left) {
			j.keys = append(j.keys, keys[0])
			j.origin = append(j.origin, c)
		} else {
			others = append(others, c)
		}
	}

	if j.keys == nil || !repeatable(filter.in) {
		return planned
	}

	j.planned, j.right = j, &filterSource{in: filter.in, conds: append(j.probeConditions(), others...)}
	return j
}

func isBareColumn(e expr) bool {
	_, ok := bareColumn(e)
	return ok
}

// repeatable reports whether a source may be read more than once, because it calls no volatile function.
func repeatable(src source) bool {
	volatile := false
	src.walk(func(e *expr) { volatile = volatile || isVolatile(*e) }, func(q *query) {
		volatile = volatile || q.volatile
	})
	return !volatile
}

// isTable reports whether a source is a user table.
func isTable(src source) bool {
	rel, ok := src.(*relationSource)
	if ok {
		_, ok = rel.rel.(*heapRelation)
	}
	return ok
}

// leafOrTree plans an item. If the item is itself a tree of joins, it gets its own pool.
func (p *planner) leafOrTree(src source, conds []expr, avail slotSet) source {
	j, ok := src.(*joinSource)
	if ok && j.merged == nil && j.kind != parser.JoinFull && (j.on == nil || !isVolatile(j.on)) {
		src, conds = p.place(src, conds, avail)
		if len(conds) == 0 {
			return src
		}
		return &filterSource{in: src, conds: conds}
	}

	return p.leaf(src, conds, avail)
}

// rowsByKey is the estimated number of rows that an index lookup finds.
const rowsByKey = 2

// maxHashed is the maximum number of rows in a hash table that replaces index lookups.
const maxHashed = 4096

// lookupPays reports whether one lookup for each left row is cheaper than reading the whole item. That is the case if
// the left side has fewer rows, or if the item is a large relation.
func lookupPays(src source, size, rows float64) bool {
	if _, plain := src.(*relationSource); plain {
		return rows < size || size > maxHashed
	}
	return rows*4 < size
}

// usesIndex reports whether a condition would become the key of an index lookup.
func (p *planner) usesIndex(src source, c expr) bool {
	p.step()

	switch n := src.(type) {
	case *relationSource:
		return n.keyOf(c, ownSlots(n)) != nil
	case *filterSource:
		return p.usesIndex(n.in, c)
	case *joinSource:
		if n.kind == parser.JoinFull || n.merged != nil {
			return false
		}
		return (n.kind != parser.JoinRight && p.usesIndex(n.left, c)) ||
			(n.kind != parser.JoinLeft && p.usesIndex(n.right, c))
	case *subquerySource:
		if !slotsOf(c).meets(ownSlots(n)) {
			return false
		}
		p.checkpoint()
		inner := n.inner(c)
		return inner != nil && p.queryUsesIndex(n.q, inner)
	}

	return false
}

// queryUsesIndex is usesIndex for a condition over a query's own row. One arm of a set operation is sufficient.
func (p *planner) queryUsesIndex(q *query, c expr) bool {
	if q.op == parser.SetOpNone {
		return q.from != nil && p.usesIndex(q.from, c)
	}
	p.step()
	return p.queryUsesIndex(q.left, q.forSide(q.left, c)) || p.queryUsesIndex(q.right, q.forSide(q.right, c))
}
