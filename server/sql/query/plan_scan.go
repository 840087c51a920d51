package query

import (
	"regexp"
	"slices"

	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// planner optimizes the query tree, which analysis leaves in source order. It pushes conditions down to the FROM
// items that they refer to, and into subqueries and views. It orders joins so that indexes and hash tables can
// evaluate their conditions. It never moves a volatile expression.
type planner struct {
	s Session
	planLimits
	// tableOrder is set while the planner is in a query whose rows all reach a volatile function, such as nextval.
	tableOrder bool
}

// query plans a query and its nested queries, from the top down.
func (p *planner) query(q *query) {
	defer p.setTableOrder(p.setTableOrder((p.tableOrder || q.volatile) && q.limit == nil))

	if q.from != nil && q.op == parser.SetOpNone {
		q.gate = slices.DeleteFunc(conjuncts(q.where), func(c expr) bool {
			return isVolatile(c) || !slotsOf(c).empty()
		})
		var rest []expr
		p.analyzeJoinedIndexes(q.from)

		if isTable(q.from) {
			rest = q.from.(*relationSource).filterBy(conjuncts(q.where))
		} else {
			q.from, rest = p.place(q.from, conjuncts(q.where), nil)
		}

		q.where = conjunction(rest)
		p.useIndexes(q.from, q)
	}

	p.inside(q)
	if q.from != nil {
		p.checkpoint()
		p.prune(q)
	}
}

// setTableOrder sets p.tableOrder and returns its previous value.
func (p *planner) setTableOrder(on bool) (before bool) {
	before = p.tableOrder
	p.tableOrder = on
	return before
}

// inside plans the queries within a query.
func (p *planner) inside(q *query) {
	for _, c := range q.ctes {
		if c.refs > 0 {
			c.queries(p.query)
		}
	}

	if q.left != nil {
		p.query(q.left)
		p.query(q.right)
	}

	sublinks := func(e *expr) {
		anyExpr(*e, func(e expr) bool {
			if n, ok := e.(*sublinkExpr); ok && !n.planned {
				n.planned = true
				before := p.setTableOrder(false) // EXISTS must be able to stop at the first row.
				p.query(n.q)
				p.setTableOrder(before)
			}
			return false
		})
	}

	q.exprs(sublinks)
	if q.from != nil {
		q.from.walk(sublinks, p.query)
	}
}

// conjuncts returns the conditions that AND joins.
func conjuncts(e expr) []expr {
	if e == nil {
		return nil
	}

	if b, ok := e.(*boolExpr); ok && !b.or {
		var out []expr
		for _, a := range b.args {
			out = append(out, conjuncts(a)...)
		}
		return out
	}

	return []expr{e}
}

func conjunction(list []expr) expr {
	switch len(list) {
	case 0:
		return nil
	case 1:
		return list[0]
	}

	return &boolExpr{info: typed(pgtypes.Bool, list[0].pos()), args: list}
}

// place plans a FROM tree with the conditions conds. The slots in avail are filled from outside the tree. It returns
// the conditions that the caller must still check.
func (p *planner) place(src source, conds []expr, avail slotSet) (source, []expr) {
	moving, staying := splitVolatile(conds)
	pool := &joinPool{p: p, avail: avail}
	pool.flatten(src)
	pool.conds = append(pool.conds, moving...)
	sortByEffort(pool.conds)
	return pool.arrange(), staying
}

// filterBy is the fast path of place for a query that reads one table.
func (src *relationSource) filterBy(conds []expr) (staying []expr) {
	moving, staying := splitVolatile(conds)
	sortByEffort(moving)
	src.filter = append(src.filter, moving...)
	return staying
}

func splitVolatile(conds []expr) (stable, volatile []expr) {
	for _, c := range conds {
		if isVolatile(c) {
			volatile = append(volatile, c)
		} else {
			stable = append(stable, c)
		}
	}

	return stable, volatile
}

func sortByEffort(conds []expr) {
	slices.SortStableFunc(conds, func(a, b expr) int { return effort(a) - effort(b) })
}

// effort orders conditions, so that subqueries and user-defined functions run only for the rows that pass the others.
func effort(c expr) int {
	if anyExpr(c, func(e expr) bool { n, ok := e.(*sublinkExpr); return ok && (n.correlated || n.compare != nil) }) {
		return 2
	}
	if anyExpr(c, func(e expr) bool { n, ok := e.(*callExpr); return ok && n.user != nil }) {
		return 1
	}

	return 0
}

// leaf applies conditions to a FROM item that is not a reorderable inner or left join.
func (p *planner) leaf(src source, conds []expr, avail slotSet) source {
	switch n := src.(type) {
	case *relationSource:
		p.relation(n, conds, avail)
		return n
	case *subquerySource:
		conds = p.pushDown(n, conds)
	case *joinSource:
		return p.opaqueJoin(n, conds, avail)
	}

	if len(conds) == 0 {
		return src
	}

	return &filterSource{in: src, conds: conds}
}

// relation chooses the condition for an index lookup: the first usable one, preferring a single value to a list.
func (p *planner) relation(n *relationSource, conds []expr, avail slotSet) {
	own := ownSlots(n)
	best := -1
	for i, c := range conds {
		k := n.keyOf(c, own)
		if k == nil || (n.key != nil && !(n.key.any && !k.any)) {
			continue
		}
		n.key = k
		k.cond = c
		best = i
	}

	if _, table := n.rel.(*heapRelation); table {
		best = -1 // The key of a table is only an estimate, so useIndexes needs all conditions.
	}

	for i, c := range conds {
		if i != best || n.key.choices != nil {
			n.filter = append(n.filter, c)
		}
	}
}

// keyOf returns a lookup key if a condition compares an indexed column for equality with a value that does not depend
// on the relation. Otherwise it returns nil.
func (src *relationSource) keyOf(c expr, own slotSet) *lookupKey {
	if rel, ok := src.rel.(*heapRelation); ok {
		return src.tableKeyOf(rel, c, own)
	}

	switch n := c.(type) {
	case *callExpr:
		if name := nameInPattern(n); name != nil {
			if column, ok := src.indexedColumn(n.args[0]); ok {
				return &lookupKey{column: column, e: name}
			}
		}

		if equalityType(n) == 0 {
			return nil
		}

		for i := range 2 {
			column, ok := src.indexedColumn(n.args[i])
			if ok && !slotsOf(n.args[1-i]).meets(own) {
				return &lookupKey{column: column, e: n.args[1-i]}
			}
			if choices := src.indexedChoices(n.args[i]); choices != nil && !slotsOf(n.args[1-i]).meets(own) {
				return &lookupKey{column: choices[0], choices: choices, e: n.args[1-i]}
			}
		}

	case *arrayOpExpr:
		if n.all || equalityType(n.call) == 0 {
			return nil
		}
		column, ok := src.indexedColumn(n.call.args[0])
		if ok && !slotsOf(n.arr).meets(own) {
			return &lookupKey{column: column, e: n.arr, any: true}
		}
	}

	return nil
}

func (src *relationSource) indexedColumn(e expr) (int, bool) {
	c, ok := bareColumn(e)
	if !ok || c.level != 0 || c.slot < src.slot || c.slot >= src.slot+src.width || !src.rel.Indexed(c.slot-src.slot) {
		return 0, false
	}
	return c.slot - src.slot, true
}

// bareColumn returns the column if e is a column reference. It ignores casts that change neither the representation nor
// the sort order.
func bareColumn(e expr) (*columnExpr, bool) {
	for {
		r, ok := e.(*relabelExpr)
		if !ok || pgtypes.IsCitext(r.t) || pgtypes.IsCitext(r.arg.typ()) {
			break
		}
		e = r.arg
	}

	c, ok := e.(*columnExpr)
	return c, ok
}

// equalityType returns a type by whose keys both sides of an equality can be hashed, or 0 if
// there is none.
func equalityType(c *callExpr) pgtypes.OID {
	switch c.Fn.Source {
	case "int2eq", "int4eq", "int8eq", "int24eq", "int42eq", "int28eq", "int82eq", "int48eq", "int84eq":
		return pgtypes.Int8
	case "oideq":
		return pgtypes.Oid
	case "nameeq", "texteq", "nameeqtext", "texteqname":
		return pgtypes.Text
	case "citext_eq":
		return c.Fn.Args[0]
	case "chareq":
		return pgtypes.Char
	case "uuid_eq":
		return pgtypes.UUID
	case "date_eq":
		return pgtypes.Date
	case "timestamptz_eq", "timestamp_eq":
		return pgtypes.Timestamp
	case "numeric_eq":
		return pgtypes.Numeric
	case "booleq":
		return pgtypes.Bool
	}

	return 0
}

// opaqueJoin plans a join whose sides cannot be reordered with other items, such as a FULL join or a join with columns
// merged by USING. Conditions move into a side only if that side is never NULL-extended.
func (p *planner) opaqueJoin(j *joinSource, conds []expr, avail slotSet) source {
	var left, right, above []expr
	l := ownSlots(j.left).with(avail)
	r := ownSlots(j.right).with(avail)
	for _, c := range conds {
		switch s := slotsOf(c); {
		case s.within(l) && j.kind != parser.JoinFull && j.kind != parser.JoinRight:
			left = append(left, c)
		case s.within(r) && (j.kind == parser.JoinInner || j.kind == parser.JoinRight):
			right = append(right, c)
		default:
			above = append(above, c)
		}
	}

	var on []expr
	for _, c := range conjuncts(j.on) {
		if !p.hashKey(j, c) {
			on = append(on, c)
		}
	}

	j.on = conjunction(on)
	var rest []expr
	j.left, rest = p.place(j.left, left, avail)
	above = append(above, rest...)
	j.right, rest = p.place(j.right, right, avail)
	above = append(above, rest...)

	j.lateral = outsideSlots(j.right).meets(ownSlots(j.left))
	if j.lateral {
		j.keysToOn()
	}
	if len(above) == 0 {
		return j
	}

	return &filterSource{in: j, conds: above}
}

// hashKey adds a condition to the join's keys if it is an equality between the two sides, and reports whether it did.
func (p *planner) hashKey(j *joinSource, c expr) bool {
	n, ok := c.(*callExpr)
	if !ok || isVolatile(c) {
		return false
	}

	t := equalityType(n)
	if t == 0 {
		return false
	}

	l, r := ownSlots(j.left), ownSlots(j.right)
	for i := range 2 {
		a, b := slotsOf(n.args[i]), slotsOf(n.args[1-i])
		if !b.empty() && b.within(r) && !a.meets(r) && a.meets(l) {
			j.keys = append(j.keys, joinKey{left: n.args[i], right: n.args[1-i], typ: t})
			j.origin = append(j.origin, c)
			return true
		}
	}

	return false
}

// keysToOn turns the join's keys back into ON conditions, for a join that cannot use a hash table.
func (j *joinSource) keysToOn() {
	j.on = conjunction(append(conjuncts(j.on), j.origin...))
	j.keys = nil
	j.origin = nil
}

// prune records which columns of each relation and subquery are used.
func (p *planner) prune(q *query) {
	var used slotSet
	querySlots(q, 0, used.add)
	var visit func(*source)

	visit = func(src *source) {
		switch n := (*src).(type) {
		case *filterSource:
			visit(&n.in)
		case *joinSource:
			visit(&n.left)
			visit(&n.right)
		case *relationSource:
			n.mark(&used)
			*src = hashed(n)
		case *subquerySource:
			for _, c := range n.pushed { // recheck reads them
				exprSlots(c, 0, used.add)
			}
			n.q.skipTargets(func(i int) bool { return !used.has(n.slot+i) && !isVolatile(n.q.targets[i]) })
		}
	}

	visit(&q.from)
}

// skipTargets prevents a subquery from computing unused columns, which could be expensive or fail.
func (q *query) skipTargets(unread func(column int) bool) {
	q.unread = make([]bool, len(q.targets))
	for i := range q.cols {
		q.unread[i] = unread(i) && !q.compares(i)
		if q.unread[i] {
			markUnread(q.targets[i])
		}
	}
}

// mark notes which columns of the changed table the statement's own expressions read.
func (p *planner) mark(n *relationSource, q *query) {
	var used slotSet
	querySlots(q, 0, used.add)
	n.mark(&used)
}

func (src *relationSource) mark(used *slotSet) {
	src.used = []int{}
	for c := range src.width {
		if used.has(src.slot+c) || (src.key != nil && src.key.column == c) {
			src.used = append(src.used, c)
		}
	}

	src.unusedSystem = true
	for i := range systemValues {
		src.unusedSystem = src.unusedSystem && !used.has(src.system+i)
	}
}

// oneName matches the regular expression that psql sends for a name without wildcards, which accepts exactly one value.
// Non-ASCII characters are literals.
var oneName = regexp.MustCompile(`^\^\(([A-Za-z0-9_\x{80}-\x{10FFFF}]+)\)\$$`)

// nameInPattern returns the single value that a match against such a pattern (see oneName) accepts. It returns nil for
// any other comparison.
func nameInPattern(c *callExpr) expr {
	if c.Fn.Source != "nameregexeq" && c.Fn.Source != "textregexeq" {
		return nil
	}

	pattern, ok := c.args[1].(*constExpr)
	if !ok || pattern.v.IsNull() {
		return nil
	}

	m := oneName.FindStringSubmatch(pattern.v.Text())
	if m == nil {
		return nil
	}

	return &constExpr{info: typed(pgtypes.Text, pattern.at), v: pgtypes.NewText(m[1])}
}
