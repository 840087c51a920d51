package query

import (
	"slices"

	"seqd/server/sql/pgtypes"
)

// indexScan reads a part of one index: the entries whose leading columns have given values, and whose next column is
// within bounds.
type indexScan struct {
	key    *indexKey
	equal  []*indexTerm // One term for each leading column. At most one of them is a list.
	bounds []*indexTerm // Terms for the column after those.
	// filter holds the table's conditions that the search does not already guarantee.
	filter []expr
	// sorted is the number of leading sort keys by which the scan orders its rows.
	sorted   int
	backward bool
	score    int // A higher score predicts fewer rows.
}

// indexAccess describes how a table is read through indexes. With several scans, it returns the union of their rows.
type indexAccess struct {
	scans []*indexScan
	// extremes is set if the query needs only the first row of each scan, for min or max.
	extremes bool
	// limited is the query if its LIMIT can end the scan, although the rows must still be sorted.
	limited *query
	// tableOrder is set if the rows must come in the order of a full scan. The values that nextval assigns to rows
	// then do not depend on which indexes exist.
	tableOrder bool
}

// ordered reports whether the query depends on the order of the rows. a may be nil.
func (a *indexAccess) ordered() bool { return a != nil && a.scans[0].sorted > 0 }

// Tables have no statistics, so fixed scores decide between indexes.
const (
	scoreUnique   = 1000
	scoreEqual    = 16
	scoreVaries   = 10 // A constant selects the same rows each time that a join or subquery repeats the scan.
	scoreSorted   = 5
	scoreBound    = 3
	scorePartial  = 2
	scoreUnlikely = 1 // IS NULL and comparisons of booleans often select most rows.
)

// complete reports whether the scan has a value for every column of the index.
func (sc *indexScan) complete() bool { return len(sc.equal) == len(sc.key.exprs) }

// unique reports whether the scan finds at most one row for each value.
func (sc *indexScan) unique() bool {
	return sc.key.index.Unique && sc.complete() &&
		!slices.ContainsFunc(sc.equal, func(t *indexTerm) bool { return t.op == opIsNull })
}

// uses reports whether the search guarantees a condition.
func (sc *indexScan) uses(c expr) bool {
	return slices.ContainsFunc(sc.equal, func(t *indexTerm) bool { return t.cond == c })
}

// indexChooser compares the indexes of a table for a set of conditions.
type indexChooser struct {
	s     Session
	src   *relationSource
	rel   *heapRelation
	own   slotSet
	conds []expr
	terms []*indexTerm
}

// newIndexChooser returns nil unless src is a table with an index.
func newIndexChooser(s Session, src *relationSource, conds []expr) *indexChooser {
	rel, ok := src.rel.(*heapRelation)
	if !ok || len(rel.indexes)+len(rel.unanalyzed) == 0 {
		return nil
	}
	own := ownSlots(src)
	return &indexChooser{s: s, src: src, rel: rel, own: own, conds: conds, terms: termsOf(s, own, conds...)}
}

// best returns the scan with the highest score among those that accept allows, or nil if no index helps. order lists
// the sort keys, with their expressions, that are worth reading in index order. accept may be nil.
func (c *indexChooser) best(order []sortKey, accept func(*indexScan) bool) (best *indexScan) {
	for i := 0; ; i++ {
		if i == len(c.rel.indexes) && (best == nil || !best.unique()) && len(c.conds)+len(order) > 0 {
			c.rel.analyzeIndexes(c.s)
		}
		if i == len(c.rel.indexes) {
			break
		}

		sc := c.scan(c.rel.indexes[i], order)
		if sc != nil && sc.score > 0 && (best == nil || sc.score > best.score) && (accept == nil || accept(sc)) {
			best = sc
		}
	}

	if best != nil {
		best.filter = slices.DeleteFunc(slices.Clone(c.conds), best.uses)
	}

	return best
}

// inQuery converts an expression of an index, which reads a row of the table alone, to the slots of the query.
func (src *relationSource) inQuery(e expr) expr {
	return copyExpr(e, func(e expr) expr {
		column, ok := e.(*columnExpr)
		if !ok {
			return nil
		}
		moved := *column
		moved.slot += src.slot
		return &moved
	})
}

// isColumn reports whether e is column i of an index.
func (src *relationSource) isColumn(k *indexKey, i int, e expr) bool {
	want := bareKey(k.exprs[i])
	e = bareKey(e)
	if keyFamily(k.types[i]) == 0 {
		return false
	}
	if column, ok := want.(*columnExpr); ok {
		other, ok := e.(*columnExpr)
		return ok && other.level == 0 && other.slot == src.slot+column.slot
	}

	return equivalent(src.inQuery(want), e)
}

// scan matches the terms with an index. It returns nil if the index may lack some of the wanted rows.
func (c *indexChooser) scan(k *indexKey, order []sortKey) *indexScan {
	sc := &indexScan{key: k}
	if k.where != nil {
		predicate := c.src.inQuery(k.where)
		if !implies(c.conds, c.terms, c.own, predicate) {
			return nil
		}
		sc.score = scorePartial
		if slices.ContainsFunc(termsOf(nil, c.own, conjuncts(predicate)...),
			func(t *indexTerm) bool { return t.op == "=" }) {
			sc.score += scoreEqual
		}
	}

	for !sc.complete() {
		t := c.equality(sc)
		if t == nil {
			break
		}
		sc.equal, sc.score = append(sc.equal, t), sc.score+t.score()
	}

	switch {
	case sc.unique():
		sc.score += scoreUnique
	case sc.complete():
		sc.score++
	default:
		c.addBounds(sc)
	}

	c.addOrder(sc, order)
	if sc.sorted > 0 {
		sc.score += scoreSorted + sc.sorted/len(order)
	}

	return sc
}

// score rates a term. A list is rated below a single value, even in a unique index.
func (t *indexTerm) score() int {
	score := scoreEqual
	switch {
	case t.op == opIsNull, t.key.typ() == pgtypes.Bool:
		return scoreUnlikely
	case t.isBound():
		score = scoreBound
	case t.list:
		score -= 2
	}

	if t.varies() {
		score += scoreVaries
	}

	return score
}

// equality returns the best term that fixes the value of the scan's next column, or nil.
func (c *indexChooser) equality(sc *indexScan) (best *indexTerm) {
	hasList := slices.ContainsFunc(sc.equal, func(t *indexTerm) bool { return t.list })
	for _, t := range c.terms {
		if (t.op == "=" || t.op == opIsNull) && !(t.list && hasList) && c.src.isColumn(sc.key, len(sc.equal), t.key) &&
			(best == nil || t.score() > best.score()) {
			best = t
		}
	}

	return best
}

// addBounds gives the scan the bounds of its next column.
func (c *indexChooser) addBounds(sc *indexScan) {
	var lower, upper int
	for _, t := range c.terms {
		if (!t.isBound() && t.op != opNotNull) || !c.src.isColumn(sc.key, len(sc.equal), t.key) {
			continue
		}

		sc.bounds = append(sc.bounds, c.leadingFields(sc.key, len(sc.equal), t))
		if t.isUpper() {
			upper = max(upper, t.score())
		} else if t.isBound() {
			lower = max(lower, t.score())
		}
	}

	sc.score += lower + upper
	if lower > 0 && upper > 0 {
		sc.score++ // A closed range is better than the order alone.
	}
}

// leadingFields shortens a row comparison to the fields that match the index from column i on.
func (c *indexChooser) leadingFields(k *indexKey, i int, t *indexTerm) *indexTerm {
	if t.next == nil {
		return t
	}

	short := *t
	columns := k.index.Columns
	short.next = nil
	if i+1 < len(columns) && columns[i+1].Desc == columns[i].Desc && c.src.isColumn(k, i+1, t.next.key) {
		short.next = c.leadingFields(k, i+1, t.next)
	}

	return &short
}

// union returns one scan for each arm of an OR condition, if all arms of some condition compare an index for equality.
func (c *indexChooser) union() (scans []*indexScan) {
	selective := func(sc *indexScan) bool { return len(sc.equal) > 0 && sc.equal[0].score() > scoreUnlikely }
	for _, cond := range c.conds {
		or, ok := cond.(*boolExpr)
		if !ok || !or.or {
			continue
		}

		scans = nil
		for _, arm := range or.args {
			sc := newIndexChooser(c.s, c.src, conjuncts(arm)).best(nil, selective)
			if sc == nil {
				break
			}
			// The row must satisfy the rest of this arm, and the conditions other than the OR.
			sc.filter = slices.Concat(sc.filter,
				slices.DeleteFunc(slices.Clone(c.conds), func(e expr) bool { return e == cond }))
			scans = append(scans, sc)
		}

		if len(scans) == len(or.args) {
			return scans
		}
	}

	return nil
}

// useIndexes chooses the indexes for the tables in a FROM tree, after the join order is fixed. q is the query if src
// is its only FROM item, and otherwise nil.
func (p *planner) useIndexes(src source, q *query) {
	switch n := src.(type) {
	case *filterSource:
		p.useIndexes(n.in, nil)
	case *joinSource:
		p.joinThroughIndex(n)
		p.useIndexes(n.left, nil)
		p.useIndexes(n.right, nil)
	case *relationSource:
		if c := newIndexChooser(p.s, n, n.filter); c != nil {
			n.key = nil
			n.index = c.access(q)
			if n.index != nil {
				n.index.tableOrder = p.tableOrder && !n.index.ordered()
			}
		}
	}
}

// access returns the best way to read the table, or nil for a full scan. q may be nil.
func (c *indexChooser) access(q *query) *indexAccess {
	var accept func(*indexScan) bool
	if hashed(c.src) != source(c.src) { // A hash table on the correlated column is better than an unrelated index.
		accept = func(sc *indexScan) bool { return sc.unique() || slices.ContainsFunc(sc.equal, (*indexTerm).varies) }
	}

	best := c.best(c.usefulOrder(q), accept)
	if best == nil || best.score < scoreEqual-2 {
		if scans := c.union(); scans != nil {
			return &indexAccess{scans: scans}
		}
	}

	if scans := c.extremes(q, best, accept); scans != nil {
		return &indexAccess{scans: scans, extremes: true}
	}
	if best == nil {
		return nil
	}

	a := &indexAccess{scans: []*indexScan{best}}
	a.useOrder(q)
	return a
}
