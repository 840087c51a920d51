package query

import (
	"slices"

	"seqd/protocol/sqlstate"
)

// This file keeps equality joins linear when the planner's estimates are wrong. A join that looks up its right side
// for each left row counts the rows that the lookups visit in vain. When that count exceeds the cost of reading the
// right side once, the join reads it into a hash table. A join that runs repeatedly, as in a correlated subquery or
// a recursive WITH item, adds up the counts of all runs, and keeps its hash table if the contents cannot change.

// probeExpr is the left operand of a join key, in a condition that the planner has moved into the join's right
// side. While the join builds its hash table, such conditions are suspended. The right side therefore needs only one
// plan for both lookups and a full read.
type probeExpr struct {
	info
	arg  expr
	join *joinSource
}

func (e *probeExpr) eval(f *frame) (value, error) {
	if slices.Contains(f.joins.building, e.join) {
		return value{}, sqlstate.New(sqlstate.InternalError,
			"a join condition was evaluated while the hash table for that join was being built")
	}
	return e.arg.eval(f)
}

// joinWork is the state that the joins of one execution share.
type joinWork struct {
	visited  int           // Number of rows that scans, filters and joins have examined.
	building []*joinSource // Joins with probes that are reading their whole right side.
	states   map[*joinSource]*joinState
	scratch  []value
}

// scratchRow returns a buffer that all scans share, because each copies a row out of it before another scan runs.
func (w *joinWork) scratchRow(width int) []value {
	if len(w.scratch) < width {
		w.scratch = make([]value, width)
	}
	return w.scratch[:width]
}

// suspends reports whether a condition compares with a probe of a join that is building its hash table.
func (w *joinWork) suspends(c expr) bool {
	return len(w.building) > 0 && w.hasSuspendedProbe(c)
}

func (w *joinWork) hasSuspendedProbe(c expr) bool {
	call, ok := c.(*callExpr)
	return ok && slices.ContainsFunc(call.args, func(arg expr) bool {
		probe, ok := arg.(*probeExpr)
		return ok && slices.Contains(w.building, probe.join)
	})
}

// holds reports whether a condition is true, without its suspended parts.
func holds(f *frame, cond expr) (bool, error) {
	if and, ok := cond.(*boolExpr); ok && !and.or && len(f.joins.building) > 0 {
		return passes(f, and.args)
	}
	return passes(f, []expr{cond})
}

// joinState is what an execution knows about a join with keys.
type joinState struct {
	runs     int
	reusable bool      // Whether every run would build the same hash table. It is set in the second run.
	table    *keptRows // Hash table that all further runs use.
	lookups  lookupCost
}

// lookupCost compares the work that repeated lookups waste with the work of reading a source once.
type lookupCost struct {
	count    int
	wasted   int // Number of rows that were visited but not returned.
	size     int // Number of rows that a full read visits; 0 until it is needed.
	noMemory bool
}

// exceedsRead counts one more lookup, and reports whether a hash table should replace the lookups.
func (c *lookupCost) exceedsRead(s Session, src source) bool {
	c.count++
	if c.count <= scansBeforeHash || c.noMemory {
		return false
	}
	if c.size == 0 {
		c.size = max(1, readCost(s, src))
	}

	// A probe of a hash table is faster than an index lookup, but that does not justify a large hash table.
	return c.wasted >= c.size || (c.size <= maxHashed && c.count > c.size)
}

// next moves a lookup to its next row, and counts the rows that were visited in vain.
func (c *lookupCost) next(w *joinWork, lookup tableIterator) (bool, error) {
	before := w.visited
	ok, err := lookup.next()
	wasted := w.visited - before
	if ok {
		wasted--
	}

	c.wasted += max(wasted, 0)
	return ok, err
}

// readCost estimates the number of rows that a full read of a source visits.
func readCost(s Session, src source) int {
	switch n := src.(type) {
	case *relationSource:
		return n.rel.Size(s)
	case *hashedSource:
		return n.rel.Size(s)
	case *filterSource:
		return readCost(s, n.in)
	case *joinSource:
		return readCost(s, n.left) + readCost(s, n.right)
	case *subquerySource:
		return n.q.readCost(s)
	}

	return 1
}

func (q *query) readCost(s Session) int {
	if q.left != nil {
		return q.left.readCost(s) + q.right.readCost(s)
	}
	return readCost(s, q.from)
}

// resume starts a run of a join with keys, using what earlier runs have left.
func (it *joinIterator) resume() {
	src := it.src
	w := &it.f.joins
	if src.planned != src {
		it.state = &joinState{}
		return
	}

	it.state = w.states[src]
	if it.state == nil {
		if w.states == nil {
			w.states = map[*joinSource]*joinState{}
		}
		it.state = &joinState{}
		w.states[src] = it.state
	}

	st := it.state
	st.runs++
	if st.runs == 2 {
		st.reusable = src.rightIsConstant()
	}

	if st.table != nil {
		it.kept = st.table
		it.again = false
	} else if !st.reusable {
		st.lookups = lookupCost{size: st.lookups.size, noMemory: st.lookups.noMemory}
	}
}

// retain passes a complete hash table to the execution, if later runs of the join can use it.
func (it *joinIterator) retain() {
	if it.state == nil || !it.state.reusable || it.state.table != nil {
		return
	}

	it.own.in.close()
	table := it.own
	table.in = nil
	it.own = keptRows{}
	it.state.table = &table
	it.kept = &table
}

// hashIfCheaper switches from lookups to a hash table if the lookups have cost too much. If there is not enough
// memory for the hash table, the lookups continue.
func (it *joinIterator) hashIfCheaper() error {
	if !it.state.lookups.exceedsRead(it.f.Session, it.src.right) {
		return nil
	}

	it.closeRight()
	w := &it.f.joins
	w.building = append(w.building, it.src)
	err := it.keepAll()
	w.building = w.building[:len(w.building)-1]

	if sqlstate.CodeOf(err) != sqlstate.OutOfMemory {
		it.again = false
		return err
	}
	if it.own.in != nil {
		it.own.in.close()
	}

	it.own.share.Free()
	it.own = keptRows{}
	it.state.lookups.noMemory = true
	return nil
}

// rightIsConstant reports whether the hash table of the right side is the same in every run of an execution.
func (src *joinSource) rightIsConstant() bool {
	c := constancy{join: src, own: ownSlots(src.right), constant: true}
	c.source(src.right, 0)
	for _, k := range src.keys {
		c.expr(k.right, 0)
	}
	return c.constant
}

// constancy checks that the right side of a join reads only tables, catalogs and its own rows, apart from the join's
// probes. In its methods, depth is the number of query levels between the visited node and the join.
type constancy struct {
	join     *joinSource
	own      slotSet
	constant bool
}

func (c *constancy) source(src source, depth int) {
	switch n := src.(type) {
	case *hashedSource:
		c.source(n.relationSource, depth)
		return
	case *joinSource:
		c.source(n.left, depth)
		c.source(n.right, depth)
		own := *n
		own.left = &valuesSource{}
		own.right = &valuesSource{}
		src = &own
	case *filterSource:
		c.source(n.in, depth)
		src = &filterSource{in: &valuesSource{}, conds: n.conds}
	case *relationSource:
		_, sequence := n.rel.(*sequenceRelation)
		c.constant = c.constant && !sequence && n.number == 0
	case *cteSource:
		c.constant = c.constant && !n.work && n.cte.change == nil && n.cte.q.outerLevels == 0 && !n.cte.q.volatile
	case *functionSource: // Its walk method writes to the plan, which other executions share.
		for i := range n.funcs {
			c.expr(n.funcs[i].e, depth)
		}
		return
	case *subquerySource, *valuesSource:
	default:
		c.constant = false
	}

	src.walk(func(e *expr) { c.expr(*e, depth) }, func(q *query) { c.query(q, depth+1) })
}

func (c *constancy) query(q *query, depth int) {
	c.constant = c.constant && !q.volatile && q.marks == nil && q.ctes == nil
	if !c.constant {
		return
	}

	q.exprs(func(e *expr) { c.expr(*e, depth) })
	if q.from != nil {
		c.source(q.from, depth)
	}
	if q.left != nil {
		c.query(q.left, depth+1)
		c.query(q.right, depth+1)
	}
}

func (c *constancy) expr(e expr, depth int) {
	switch n := e.(type) {
	case *probeExpr:
		if n.join == c.join {
			return
		}
	case *columnExpr:
		c.constant = c.constant && (n.level < depth || (n.level == depth && c.own.has(n.slot)))
	case *callExpr:
		c.constant = c.constant && n.Fn.Volatility != 'v'
	case *sublinkExpr:
		c.query(n.q, depth+1)
	case *aggExpr: // Its query visits its parts.
		return
	case *outerAggExpr, *groupingExpr:
		c.constant = false
	case *groupExpr, *srfExpr, *windowExpr:
		c.constant = c.constant && depth > 0
	}

	visitChildren(e, func(child *expr) { c.expr(*child, depth) })
}
