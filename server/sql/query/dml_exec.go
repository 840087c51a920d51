package query

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// AnalyzeChange is like Analyze, for a statement that modifies rows.
func AnalyzeChange(stmt parser.Statement, s Session, declared []pgtypes.OID) (*Plan, error) {
	a := newAnalyzer(s, declared)
	defer a.memory.Close()
	return a.changePlan(stmt)
}

func (a *analyzer) changePlan(stmt parser.Statement) (*Plan, error) {
	m, err := a.modify(stmt, nil)
	if err != nil {
		return nil, err
	}

	plan := &Plan{change: m}
	if m.returns {
		plan.Columns = m.q.cols
	}

	return plan, a.finish(plan, m.q)
}

// Changes reports whether the plan modifies rows. Such a plan must be run with Change instead of Open.
func (p *Plan) Changes() bool { return len(p.modifications) > 0 }

// Tag returns the command tag of a statement that modifies rows, without the row count.
func (p *Plan) Tag() string {
	switch {
	case p.procedure != nil:
		return "CALL"
	case p.change == nil:
		return "SELECT"
	case p.change.verb == verbInsert:
		return "INSERT 0"
	}

	return p.change.verb.tag()
}

// Change runs a statement that modifies rows to completion. It returns the row count for the command tag, and the
// statement's result rows.
func (p *Plan) Change(s Session, args []pgtypes.Value) (int, Rows, error) {
	r, out, err := p.begin(s, args)
	if err != nil {
		return 0, nil, err
	}
	if err := catchOpaque(func() error { return p.complete(r, out) }); err != nil {
		out.Close()
		return 0, nil, err
	}

	return out.count, out, nil
}

// topLevel returns the outermost query of the statement.
func (p *Plan) topLevel() *query {
	if p.change != nil {
		return p.change.q
	}
	return p.root
}

// complete runs a statement that begin has started, and collects its result in out.
func (p *Plan) complete(r *execution, out *returned) (err error) {
	defer r.closeSets()

	r.changes.with = p.topLevel().ctes
	if p.change != nil {
		var c *changer
		if c, err = r.changes.changer(p.change, nil, out); err == nil {
			err = c.all()
		}
	} else {
		err = out.all(p.root, r)
	}

	if err != nil {
		return err
	}

	return r.changes.finish(p)
}

// begin starts a statement that changes rows.
func (p *Plan) begin(s Session, args []pgtypes.Value) (*execution, *returned, error) {
	if p.err != nil {
		return nil, nil, sqlstate.CopyAt(p.err, 0)
	}

	seen, err := p.freeze(s)
	if err != nil {
		return nil, nil, err
	}

	out := &returned{width: len(p.Columns)}
	out.memory.Reset(s.Budget())
	r := &execution{
		Session:   seen,
		args:      p.arguments(s, args),
		timeSlice: s.TimeSlice(),
		memory:    &out.memory,
		cells:     make([]value, p.cells),
	}
	s.Running().writes++
	newChanges(r, s).manyParts = len(p.modifications) > 1

	if err = p.mayStart(r); err != nil {
		out.Close()
	}

	return r, out, err
}

// returned holds the result rows of a statement that modifies rows, such as those of RETURNING.
type returned struct {
	memory budget.Account
	rows   [][]value
	width  int
	count  int
}

// Next implements Rows.
func (r *returned) Next() ([]pgtypes.Value, error) {
	if len(r.rows) == 0 {
		r.Close()
		return nil, nil
	}

	row := r.rows[0]
	r.rows = r.rows[1:]
	return row[:r.width], nil
}

// all runs a query and stores its rows.
func (r *returned) all(q *query, run *execution) error {
	it, err := q.open(run, nil, nil)
	if err != nil {
		return err
	}
	defer it.close()

	for {
		row, err := it.next()
		if row == nil || err != nil {
			return err
		}
		if err := r.memory.Take(budget.RowBytes(row)); err != nil {
			return err
		}

		r.rows = append(r.rows, slices.Clone(row))
		r.count++
	}
}

// Close implements Rows.
func (r *returned) Close() {
	r.rows = nil
	r.memory.Close()
}

// changer holds the state of a running modification.
type changer struct {
	*modification
	*changes
	t       *changedTable
	f       *frame // Holds the current row of q.
	out     *returned
	touched map[uint32]bool // rows that the statement has written, or changed
	met     bool            // ON CONFLICT found the current row, and locked it before the change.
	// unmatched is set if a concurrent update has separated MERGE's current target row from its source row.
	unmatched bool
	// deletedKeys holds the keys that DELETE … USING has removed from sequence_keys.
	deletedKeys map[deletedKey]bool
}

// changer starts one of the statement's modifications, and fires its BEFORE STATEMENT triggers. outer is the frame
// of the enclosing level, or nil for the statement itself.
func (c *changes) changer(m *modification, outer *frame, out *returned) (*changer, error) {
	if m.catalog == nil && m.keyTable == "" && !m.newTable {
		if err := c.live.AllowRowChanges(m.guard.rel.t.OID); err != nil {
			return nil, err
		}
	}

	var t *changedTable
	var err error
	if m.catalog != nil {
		t = &changedTable{guard: m.guard, f: &frame{}}
	} else if t, err = c.table(m.guard.rel.t, m.guard); err != nil {
		return nil, err
	}

	f := &frame{execution: c.execution, outer: outer, row: make([]value, m.q.slots)}
	x := &changer{modification: m, changes: c, t: t, f: f, out: out, touched: map[uint32]bool{}}
	if c.manyParts {
		c.changers = append(c.changers, x)
	}

	return x, x.beginStatement()
}

// item runs a data-modifying WITH item, if it has not run yet, and returns its rows. def is the frame of the query
// level that has the WITH clause.
func (c *changes) item(x *cte, def *frame) (*cteState, error) {
	if done := c.items[x]; done != nil {
		return done, nil
	}

	out := &returned{width: len(x.q.cols)}
	state := &cteState{done: true, share: c.memory.Share()}
	if c.items == nil {
		c.items = map[*cte]*cteState{}
	}

	c.items[x] = state
	changer, err := c.changer(x.change, def, out)
	if err == nil {
		err = changer.all()
	}

	state.rows = out.rows
	return state, err
}

// shared starts one of the statement's WITH queries, if it has not started yet. Its rows are kept until the statement
// ends, because an item that changes rows can read them after the main query has completed.
func (c *changes) shared(x *cte, def *frame) (*cteState, error) {
	if c.items[x] == nil {
		rows, err := x.q.open(c.execution, def, nil)
		if err != nil {
			return nil, err
		}
		if c.items == nil {
			c.items = map[*cte]*cteState{}
		}
		c.items[x] = &cteState{it: rows, share: c.memory.Share()}
	}

	return c.items[x], nil
}

// all applies the modification to each row of its query.
func (c *changer) all() error {
	defer c.f.release()

	shuffled, _ := c.Shuffled()
	var in tableIterator = &singleRow{}
	if c.q.from != nil {
		var err error
		if in, err = c.q.from.open(c.f); err != nil {
			return err
		}
	}

	if c.q.where != nil {
		in = &filterRows{in: in, f: c.f, cond: c.q.where}
	}
	defer in.close()

	for {
		ok, err := in.next()
		if err != nil {
			return err
		}
		if !ok {
			if err := c.checkShuffledKey(shuffled); err != nil {
				return err
			}
			return c.endStatement()
		}
		if err := c.one(); err != nil {
			return err
		}
	}
}

func (c *changer) one() error {
	if c.modification.catalog != nil {
		return c.updateCatalog()
	}

	switch c.verb {
	case verbInsert:
		return c.insertOne(c.set)
	case verbMerge:
		return c.mergeOne()
	}

	if c.keyTable != "" {
		return c.deleteKey()
	}
	if c.touched[uint32(c.f.row[c.number].Int())] {
		return nil // A join has returned the same row again.
	}

	_, err := c.existing(func() (*action, error) { return &action{c.verb, c.modification.set}, nil })
	return err
}

// action describes the change to one row.
type action struct {
	verb verb
	set  []assignment
}

// existing updates or deletes the table row that the query's current row refers to. decide returns the action, or nil
// for none. If another transaction has updated the row and the query still selects the new version, decide is called
// again. If the query no longer selects it, the result is rowGone.
func (c *changer) existing(decide func() (*action, error)) (rowFate, error) {
	number := uint32(c.f.row[c.number].Int())
	own := c.f.row
	defer func() { c.f.row = own }()

	v := c.versionsOf(c.t.rel)
	row, _ := v.seen.Rows.Get(number)
	a, old, l, err := c.prepare(row, decide)
	if a == nil || err != nil {
		return rowSame, err
	}

	row, fate, err := v.lock(c, number, l)
	if fate == rowSelfModified && err == nil && c.changedByNested(number) {
		err = errTriggered(c.lostAction(a))
	}
	if fate >= rowGone || err != nil {
		return fate, err
	}

	if fate == rowUpdated {
		c.f.row = slices.Clone(own)
		if err := c.modification.table.show(c.live, c.f.row, row); err != nil {
			return fate, err
		}
		if still, err := c.stillSelected(); !still || err != nil {
			return rowGone, err
		}
		if a, old, _, err = c.prepare(row, decide); a == nil || err != nil {
			return fate, err
		}
	}

	if a.verb == verbUpdate {
		return fate, c.updateOne(number, row.Number, a.set, old)
	}
	if proceed, err := c.beforeChange(row.Number, engine.TriggerDelete, nil, c.t.f.row); !proceed {
		return fate, err
	}

	c.touched[number] = true
	if err := c.remove(c.t, row.Number); err != nil {
		return fate, err
	}

	return fate, c.done(verbDelete, row.Number)
}

// beforeChange is beforeRow for an existing row. MERGE has its own message for a row that a trigger has changed.
func (c *changer) beforeChange(number uint32, event engine.TriggerType, set []assignment, old []value) (bool, error) {
	proceed, err := c.beforeRow(c.t, event, set, old)
	if proceed && c.verb == verbMerge && c.hasNestedWrites() && !exists(c.t.tx.Peek(c.t.rel.t.OID), number) {
		return false, errTriggered("updated or deleted")
	}
	return proceed, err
}

// lostAction returns PostgreSQL's word for an action on a row that a nested statement has already changed.
func (c *changer) lostAction(a *action) string {
	const beforeRow = engine.TriggerBefore | engine.TriggerRow
	event := engine.TriggerUpdate
	if a.verb == verbDelete {
		event = engine.TriggerDelete
	}

	switch {
	case c.t.triggers.has(beforeRow | event):
	case c.verb == verbMerge:
		return "updated or deleted"
	case c.verb == verbDelete:
		return "deleted"
	}

	return "updated"
}

// stillSelected reports whether the statement still applies to a row that another transaction has updated. The
// query's row must contain the new version.
func (c *changer) stillSelected() (bool, error) {
	if c.sourceMarker != nil {
		return true, c.rematch()
	}
	still, err := c.q.recheck(c.f)
	return still && !c.f.row[c.number].IsNull(), err
}

// prepare loads a row into the table's frame and, for an update, assigns its new values. The new values determine which
// lock is needed.
func (c *changer) prepare(
	row engine.Row, decide func() (*action, error),
) (a *action, old []value, l rowLock, err error) {
	if a, err = decide(); a == nil || err != nil {
		return nil, nil, l, err
	}
	if err = c.t.rel.decodeFor(c.live, row, c.t.f.row); err != nil || a.verb == verbDelete {
		return a, nil, deleting, err
	}

	old = slices.Clone(c.t.f.row)
	err = c.assign(a.set)
	return a, old, c.t.rel.updating(old, c.t.f.row), err
}

// updateOne replaces row number, whose values are old, with the row in the table's frame. seen is the number under
// which the statement found the row. It differs from number after a concurrent update.
func (c *changer) updateOne(seen, number uint32, set []assignment, old []value) error {
	if proceed, err := c.beforeChange(number, engine.TriggerUpdate, set, old); !proceed {
		return err
	}

	c.touched[seen] = true
	next, err := c.replace(c.t, number, set, old)
	if err != nil {
		return err
	}

	c.touched[next] = true
	c.setReturned(c.oldRow, old, number)
	return c.done(verbUpdate, next)
}

func (c *changer) insertOne(set []assignment) error {
	if err := c.assign(set); err != nil {
		return err
	}
	return c.insertRow()
}

// assign computes new values of the row in the table's frame.
func (c *changer) assign(set []assignment) error {
	for _, a := range set {
		if a.old != nil && a.column != inCell {
			c.setCell(a.old.slot, c.t.f.row[a.column])
		}

		v, err := c.q.targets[a.target].eval(c.f)
		if err != nil {
			return err
		}
		if a.column == inCell {
			c.setCell(a.old.slot, v)
			continue
		}

		c.t.f.row[a.column] = v
	}

	return nil
}

// insertRow inserts the row in the table's frame.
func (c *changer) insertRow() error {
	if c.keyTable != "" {
		return c.insertKey()
	}
	if proceed, err := c.beforeRow(c.t, engine.TriggerInsert, nil, nil); !proceed {
		return err
	}
	if err := c.t.check(c.t.f); err != nil {
		return err
	}

	if c.onConflict != nil {
		if met, err := c.meets(); met || err != nil {
			return err
		}
	}

	number, err := c.insert(c.t)
	if err != nil {
		return err
	}
	if c.onConflict != nil {
		c.touched[number] = true
	}

	return c.done(verbInsert, number)
}

// see copies the row in the table's frame to the query's row, where the statement's expressions can read it.
func (c *changer) see(number uint32) {
	copy(c.f.row[c.modification.table.slot:], c.t.f.row)
	c.setSystemColumns(c.modification.table.system, number)
}

// done counts a row that was inserted, updated or deleted, and evaluates RETURNING for it.
func (c *changer) done(v verb, number uint32) error {
	if err := c.checkViews(number); err != nil {
		return err
	}

	c.out.count++
	if !c.returns {
		return nil
	}

	return c.addReturned(v, number)
}
