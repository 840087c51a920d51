package query

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"seqd/server/sql/pgtypes"
)

// joinGraph records which items of a pool each condition reads. It is computed once, so that comparing join orders
// visits no expression. The search takes quadratic time in the number of items.
type joinGraph struct {
	*joinPool
	itemOf map[int]int // Index of the item that fills a slot.
	reads  [][]int     // Indexes of the items that each of the pool's conditions reads.
}

// joinLink is a condition that connects an item with other items.
type joinLink struct {
	others  []int // Indexes of the other items.
	indexed bool  // Whether an index of the item can evaluate the condition.
	// distinct is the estimated number of key values if the condition is an equality, and 0 otherwise.
	distinct float64
}

const (
	// maxStarts is the number of items that are tried as the first one.
	maxStarts = 12
	// slotWordSize is the size in bytes of one element of a slotSet.
	slotWordSize = 8
	// fewValues is the assumed number of different values of a key with a narrow type, such as a column number.
	fewValues = 10
	// assumedRuns is the assumed number of runs of a correlated subquery.
	assumedRuns = 10
)

// graph analyzes the pool's conditions. It also turns left joins into inner joins where that gives the same rows.
func (pool *joinPool) graph() *joinGraph {
	g := &joinGraph{joinPool: pool, itemOf: map[int]int{}}
	for i, it := range pool.items {
		pool.p.step()
		it.own.each(func(slot int) { g.itemOf[slot] = i })
		it.rows = it.size
		it.scanCost = it.size
		if with, ok := it.src.(*cteSource); ok {
			it.anchor = with.work
		}
	}

	for i := 0; i < len(pool.conds); i++ { // reduceOuterJoin appends conditions.
		pool.p.checkpoint()
		g.reads = append(g.reads, g.itemsOf(slotsOf(pool.conds[i])))
		g.reduceOuterJoin(pool.conds[i])
	}

	for i, c := range pool.conds {
		for _, item := range g.reads[i] {
			if !pool.items[item].outer {
				g.link(item, c, g.reads[i])
			}
		}
	}

	for i, it := range pool.items {
		it.after = g.itemsOf(it.needs)
		for _, c := range it.on {
			if reads := g.itemsOf(slotsOf(c)); slices.Contains(reads, i) {
				g.link(i, c, reads)
			}
		}
	}

	g.estimateHashCosts()
	return g
}

// estimateHashCosts spreads the cost of hash tables over the runs of a correlated subquery. A table that the subquery
// searches without an index is hashed once (see hashedSource), and so is an item that does not depend on the outer row.
func (g *joinGraph) estimateHashCosts() {
	repeats := slices.ContainsFunc(g.items, func(it *joinItem) bool {
		return it.correlated && !it.byKey && isTable(it.src)
	})
	for _, it := range g.items {
		if it.searched && isTable(it.src) {
			it.scanCost = min(it.scanCost, it.rows+it.size/assumedRuns)
		}
		it.hashCost = 2 * it.scanCost
		if repeats && !it.correlated {
			it.hashCost /= assumedRuns
		}
	}
}

// each calls visit for every slot of the set, in ascending order.
func (s slotSet) each(visit func(slot int)) {
	for i, w := range s {
		for ; w != 0; w &= w - 1 {
			visit(i*64 + bits.TrailingZeros64(w))
		}
	}
}

// itemsOf returns the indexes of the items that fill the slots.
func (g *joinGraph) itemsOf(slots slotSet) (items []int) {
	slots.each(func(slot int) {
		if i, ok := g.itemOf[slot]; ok {
			items = append(items, i)
		}
	})

	slices.Sort(items)
	return slices.Compact(items)
}

// reduceOuterJoin makes an inner join of a left join if c is an equality that rejects the join's rows of NULLs. The
// right side can then be read first.
func (g *joinGraph) reduceOuterJoin(c expr) {
	eq, ok := c.(*callExpr)
	if !ok || equalityType(eq) == 0 {
		return
	}

	for _, arg := range eq.args {
		column, ok := bareColumn(arg)
		if !ok || column.level != 0 {
			continue
		}

		if i, ok := g.itemOf[column.slot]; ok && g.items[i].outer {
			it := g.items[i]
			g.conds = append(g.conds, it.on...)
			it.outer, it.on, it.needs = false, nil, outsideSlots(it.src).without(g.avail)
		}
	}
}

// link notes the effect of a condition on one of the items that it reads.
func (g *joinGraph) link(item int, c expr, reads []int) {
	const maxLinked = 8 // A condition over more items is no help in choosing an order.
	if len(reads) > maxLinked {
		return
	}

	g.p.checkpoint()
	it := g.items[item]
	indexed := g.p.usesIndex(it.src, c) && !comparesWithNoOID(c)

	eq, _ := c.(*callExpr)
	equality := eq != nil && equalityType(eq) != 0
	if len(reads) == 1 {
		if indexed {
			it.rows = min(it.rows, rowsByKey)
			it.scanCost = min(it.size, rowsByKey)
			it.byKey = true
		} else if equality {
			it.rows = max(1, it.rows*0.2)
		}

		it.correlated = it.correlated || slotsOf(c).meets(g.avail) ||
			firstReference(c, func(_ expr, level int) bool { return level > 0 }) != nil
		if equality && slices.ContainsFunc(eq.args, g.comesFromOutside) {
			it.searched, it.anchor = true, it.anchor || indexed || !isTable(it.src)
		}

		return
	}

	l := joinLink{
		others:  slices.DeleteFunc(slices.Clone(reads), func(i int) bool { return i == item }),
		indexed: indexed,
	}
	if equality { // Assume that the smaller item has each key once.
		l.distinct = min(it.size, g.items[l.others[0]].size)
		t := eq.args[0].typ()
		if t == pgtypes.Int2 || t == pgtypes.Bool || t == pgtypes.Char || eq.args[1].typ() == pgtypes.Int2 {
			l.distinct = min(l.distinct, fewValues)
		}
	}

	it.links = append(it.links, l)
}

// comesFromOutside reports whether an expression reads the row of an outer query or join, and no item of the pool.
func (g *joinGraph) comesFromOutside(e expr) bool {
	slots := slotsOf(e)
	return innermost([]expr{e}) > 0 || (!slots.empty() && slots.within(g.avail))
}

// comparesWithNoOID reports whether a condition compares with OID 0, which many rows of a catalog have.
func comparesWithNoOID(c expr) bool {
	eq, ok := c.(*callExpr)
	return ok && equalityType(eq) == pgtypes.Oid && slices.ContainsFunc(eq.args, func(arg expr) bool {
		k, ok := arg.(*constExpr)
		return ok && k.v.OID() == 0
	})
}

// order returns the indexes of the items in the order in which to join them. It tries the most promising items as
// the first one. Where costs are equal, it keeps the written order.
func (g *joinGraph) order() []int {
	var written, starts []int
	for i, it := range g.items {
		written = append(written, i)
		if !it.outer && len(it.after) == 0 {
			starts = append(starts, i)
		}
	}

	// A query that runs repeatedly pays for its first item in every run, but builds most hash tables only once.
	if slices.ContainsFunc(starts, func(i int) bool { return g.items[i].anchor }) {
		starts = slices.DeleteFunc(starts, func(i int) bool { return !g.items[i].anchor && !g.items[i].byKey })
	}

	if len(starts) > maxStarts {
		slices.SortStableFunc(starts, func(a, b int) int {
			return cmp.Compare(g.items[a].scanCost, g.items[b].scanCost)
		})
		starts = starts[:max(1, min(maxStarts, 1000/len(g.items)))]
		slices.Sort(starts)
	}

	best := written
	bestCost := math.Inf(1)
	for _, first := range starts {
		if order, cost := g.sequel(first); order != nil && cost < bestCost*0.99 {
			best = order
			bestCost = cost
		}
	}

	return best
}

// sequel orders the other items after a first one, always choosing the cheapest. It returns the total cost. An item
// that is joined by an equality goes before any cross join, because an estimate of few rows may be wrong.
func (g *joinGraph) sequel(first int) (order []int, cost float64) {
	placed := make([]bool, len(g.items))
	placed[first] = true
	order = append(make([]int, 0, len(g.items)), first)
	rows := g.items[first].rows
	cost = g.items[first].scanCost
	for len(order) < len(g.items) {
		g.p.checkpoint()
		next := -1
		best := joinStep{}
		for i, it := range g.items {
			if placed[i] || !allPlaced(it.after, placed) {
				continue
			}
			s := it.step(placed, rows)
			if next < 0 || (s.keyed && !best.keyed) || (s.keyed == best.keyed && s.cost < best.cost*0.99) {
				next = i
				best = s
			}
		}

		if next < 0 {
			return nil, 0
		}

		placed[next] = true
		order = append(order, next)
		rows = min(best.rows, maxRows)
		cost += best.cost
	}

	return order, cost
}

// maxRows limits estimates, so that the product of many sizes stays finite.
const maxRows = 1e100

func allPlaced(items []int, placed []bool) bool {
	for _, i := range items {
		if !placed[i] {
			return false
		}
	}
	return true
}

// joinStep is the estimated result of joining one more item.
type joinStep struct {
	rows, cost float64
	keyed      bool // Whether an index or a hash table finds the matching rows.
}

// step estimates the result of joining the item to the given number of rows from the placed items.
func (it *joinItem) step(placed []bool, rows float64) joinStep {
	indexed := false
	distinct := 0.0
	for i := range it.links {
		if l := &it.links[i]; allPlaced(l.others, placed) {
			indexed = indexed || l.indexed
			distinct = max(distinct, l.distinct)
		}
	}

	switch {
	case indexed && lookupPays(it.src, it.size, rows):
		return joinStep{rows: rows, cost: rows, keyed: true}
	case distinct > 0:
		after := rows * max(1, it.rows/distinct)
		return joinStep{rows: after, cost: after - rows/2 + it.hashCost, keyed: true}
	}

	return joinStep{rows: rows * it.rows, cost: it.scanCost + rows*it.rows}
}

// schedule returns, for each position of a join order, the conditions that can be checked from there on.
func (g *joinGraph) schedule(order []int) [][]expr {
	position := make([]int, len(order))
	for at, item := range order {
		position[item] = at
	}

	ready := make([][]expr, len(order))
	for i, c := range g.conds {
		at := 0
		for _, item := range g.reads[i] {
			at = max(at, position[item])
		}
		ready[at] = append(ready[at], c)
	}

	return ready
}
