package query

import (
	"cmp"
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// BEFORE triggers run at once. AFTER triggers wait in changes.events, in one queue with the checks and actions of
// foreign keys, which are triggers in PostgreSQL. A referential action appends its own events to that queue.

// tableTriggers holds the analyzed triggers of a table.
type tableTriggers struct {
	list  []trigger // In name order, which is the order of firing.
	row   spi.Type
	names []string      // Field names of OLD and NEW.
	types []pgtypes.OID // Field types of OLD and NEW.
}

// trigger is a trigger with its analyzed WHEN condition, which is nil if there is none.
type trigger struct {
	*engine.Trigger
	when expr
}

// triggerCall is a call of a trigger function. old and new are NULL if the event has no such row.
type triggerCall struct {
	*trigger
	event    engine.TriggerType
	old, new value
	canceled bool // A later call of the same statement-level trigger replaces this one.
}

// statementTriggers is the state of a table's statement-level triggers for one kind of event. They fire once, even if
// WITH items or referential actions change the table several times.
type statementTriggers struct {
	begun bool           // The BEFORE triggers have fired.
	after []*triggerCall // The latest queued calls of AFTER triggers.
}

const (
	triggerCallSize = 256 // Approximate size in bytes of a queued call, without its rows.
	// foreignKeyTriggers is the prefix of the names of the internal triggers for foreign keys.
	foreignKeyTriggers = "RI_ConstraintTrigger_"
	// SuppressRedundantUpdates is the OID of the only supported built-in trigger function.
	SuppressRedundantUpdates engine.OID = 1291
)

// analyzeTriggers returns the triggers of a table that are not disabled, or nil if there are none.
func (a *analyzer) analyzeTriggers(rel *heapRelation) (*tableTriggers, error) {
	var list []trigger
	for i := range rel.t.Triggers {
		x := trigger{Trigger: &rel.t.Triggers[i]}
		if x.Enabled == 'D' {
			continue
		}

		if x.When != "" {
			var err error
			if x.when, err = a.storedCondition(rel, x.When); err != nil {
				return nil, sqlstate.CopyAt(err, 0)
			}
		}

		list = append(list, x)
	}

	if list == nil {
		return nil, nil
	}

	slices.SortFunc(list, func(a, b trigger) int { return cmp.Compare(a.Name, b.Name) })
	all := &tableTriggers{list: list, row: TableType(rel.t), names: []string{}}
	for _, f := range all.row.Fields {
		all.names = append(all.names, f.Name)
		all.types = append(all.types, f.Type.OID)
	}

	return all, nil
}

// record returns a copy of a row as the value of OLD or NEW. It returns NULL if row is nil.
func (x *tableTriggers) record(row []value) value {
	if row == nil {
		return value{}
	}
	return pgtypes.NewRecord(&pgtypes.RecordValue{Types: x.types, Names: x.names, Fields: slices.Clone(row)})
}

// has reports whether a trigger has the given timing, level and event.
func (x *tableTriggers) has(kind engine.TriggerType) bool {
	return x != nil && slices.ContainsFunc(x.list, func(t trigger) bool { return t.is(kind) })
}

// is reports whether the trigger has the given timing and level, and fires for the given event.
func (x *trigger) is(kind engine.TriggerType) bool {
	const form = engine.TriggerRow | engine.TriggerBefore
	return x.Type&form == kind&form && x.Type&kind&^form != 0
}

// applies reports whether a trigger fires for a change. set lists the assignments of an update.
func (c *changes) applies(
	t *changedTable, x *trigger, kind engine.TriggerType, set []assignment, old, next []value,
) (bool, error) {
	if !x.is(kind) || (x.Enabled != 'A' && c.isReplica() != (x.Enabled == 'R')) {
		return false, nil
	}
	if kind&engine.TriggerUpdate != 0 && len(x.Columns) > 0 &&
		!slices.ContainsFunc(x.Columns, func(n int16) bool { return t.updates(set, n) }) {
		return false, nil
	}
	if x.when == nil {
		return true, nil
	}

	fires, err := holds(&frame{execution: t.f.execution, row: conditionRow(t.rel, old, next)}, x.when)
	if err != nil && t.f.omits(Part{Kind: PartTriggerCondition, OID: t.rel.t.OID}, x.when, err) {
		return false, nil
	}

	return fires, err
}

// updates reports whether assignments count as an update of a column, for UPDATE OF.
func (g *guard) updates(set []assignment, number int16) bool {
	return g.assigns(set, number) || (g.rel.t.ColumnAt(number).Generated && g.regenerates(set, number))
}

// beforeRow fires the BEFORE ROW triggers for the row in the table's frame, and stores their changes there. old is
// nil for an insert. It returns false if a trigger skips the row.
func (c *changes) beforeRow(t *changedTable, event engine.TriggerType, set []assignment, old []value) (bool, error) {
	kind := engine.TriggerBefore | engine.TriggerRow | event
	if !t.triggers.has(kind) {
		return true, nil
	}

	next := t.f.row
	if event == engine.TriggerDelete {
		next = nil
	}

	for i := range t.triggers.list {
		x := &t.triggers.list[i]
		if fires, err := c.applies(t, x, kind, set, old, next); err != nil {
			return false, err
		} else if !fires {
			continue
		}

		if next != nil {
			for _, g := range t.generated {
				next[g.column] = value{} // Generated columns are computed after the triggers.
			}
		}

		result, err := c.fire(t, &triggerCall{
			trigger: x,
			event:   event,
			old:     t.triggers.record(old),
			new:     t.triggers.record(next),
		})
		if result.IsNull() || err != nil {
			return false, err
		}

		if next != nil {
			if err := t.adopt(result); err != nil {
				return false, err
			}
		}
	}

	return true, nil
}

// adopt puts the row that a trigger has returned into the table's frame. PL/pgSQL has checked that the row's
// fields have the type modifiers and domains of the columns.
func (t *changedTable) adopt(result value) error {
	row := result.Record()
	if row == nil || !slices.EqualFunc(row.Types, t.triggers.types, sameValues) {
		return sqlstate.New(sqlstate.DatatypeMismatch,
			"returned row structure does not match the structure of the triggering table")
	}
	copy(t.f.row, row.Fields)
	return nil
}

// afterRow queues the AFTER ROW triggers for a change. old is nil for an insert, and next is nil for a delete. The
// events of the row's foreign keys begin at position first in the queue.
func (c *changes) afterRow(
	t *changedTable, event engine.TriggerType, set []assignment, old, next []value, first int,
) error {
	if t.triggers == nil {
		return nil
	}

	var rows triggerCall // All calls share the rows.
	for i := range t.triggers.list {
		x := &t.triggers.list[i]
		if fires, err := c.applies(t, x, engine.TriggerRow|event, set, old, next); err != nil {
			return err
		} else if !fires {
			continue
		}

		size := 0
		if rows.event == 0 {
			rows = triggerCall{event: event, old: t.triggers.record(old), new: t.triggers.record(next)}
			size = budget.RowBytes(old) + budget.RowBytes(next)
		}

		at := len(c.events)
		if x.Name < foreignKeyTriggers {
			at = first
			first++
		}

		rows.trigger = x
		if err := c.enqueue(t, new(rows), at, size); err != nil {
			return err
		}
	}

	return nil
}

// enqueue inserts a call into the queue, and charges it. rowBytes is the size of the rows that only it keeps alive.
func (c *changes) enqueue(t *changedTable, call *triggerCall, at, rowBytes int) error {
	c.events = slices.Insert(c.events, at, event{t: t, call: call})
	c.queued += triggerCallSize + rowBytes
	return c.memory.Take(triggerCallSize + rowBytes)
}

func (t *changedTable) statementState(event engine.TriggerType) *statementTriggers {
	if t.statements == nil {
		t.statements = map[engine.TriggerType]*statementTriggers{}
	}
	if t.statements[event] == nil {
		t.statements[event] = &statementTriggers{}
	}

	return t.statements[event]
}

// beforeStatement fires the BEFORE STATEMENT triggers for an event, unless they have already fired.
func (c *changes) beforeStatement(t *changedTable, event engine.TriggerType, set []assignment) error {
	if !t.triggers.has(engine.TriggerBefore|event) || t.statementState(event).begun {
		return nil
	}

	t.statementState(event).begun = true
	for i := range t.triggers.list {
		x := &t.triggers.list[i]
		fires, err := c.applies(t, x, engine.TriggerBefore|event, set, nil, nil)
		if fires && err == nil {
			_, err = c.fire(t, &triggerCall{trigger: x, event: event})
		}
		if err != nil {
			return err
		}
	}

	return nil
}

// afterStatement queues the AFTER STATEMENT triggers for an event. It cancels their earlier calls that are still
// in the queue.
func (c *changes) afterStatement(t *changedTable, event engine.TriggerType, set []assignment) error {
	if !t.triggers.has(event) {
		return nil
	}

	state := t.statementState(event)
	for _, call := range state.after {
		call.canceled = true
	}

	state.after = nil
	for i := range t.triggers.list {
		x := &t.triggers.list[i]
		fires, err := c.applies(t, x, event, set, nil, nil)
		if fires && err == nil {
			call := &triggerCall{trigger: x, event: event}
			state.after = append(state.after, call)
			err = c.enqueue(t, call, len(c.events), 0)
		}

		if err != nil {
			return err
		}
	}

	return nil
}

// statementEvents returns the events for which the modification fires statement-level triggers, in the order of the
// BEFORE triggers. It also returns the assignments of all its updates.
func (m *modification) statementEvents() (events []engine.TriggerType, set []assignment) {
	var verbs [verbMerge + 1]bool
	verbs[m.verb] = true
	if m.verb == verbUpdate {
		set = m.set
	}
	if m.onConflict != nil && m.onConflict.update {
		verbs[verbUpdate] = true
		set = m.onConflict.set
	}

	for _, w := range m.when {
		if w.action == nil {
			continue
		}
		verbs[w.action.verb] = true
		if w.action.verb == verbUpdate {
			set = append(set, w.action.set...)
		}
	}

	for v, event := range [...]engine.TriggerType{
		verbInsert: engine.TriggerInsert,
		verbUpdate: engine.TriggerUpdate,
		verbDelete: engine.TriggerDelete,
	} {
		if verbs[v] {
			events = append(events, event)
		}
	}

	return events, set
}

// beginStatement fires the BEFORE STATEMENT triggers of the modification.
func (c *changer) beginStatement() error {
	if c.t.triggers == nil {
		return nil
	}

	events, set := c.statementEvents()
	for _, event := range events {
		if err := c.beforeStatement(c.t, event, set); err != nil {
			return err
		}
	}

	return nil
}

// endStatement queues the AFTER STATEMENT triggers of the modification.
func (c *changer) endStatement() error {
	if c.t.triggers == nil {
		return nil
	}

	events, set := c.statementEvents()
	for _, event := range slices.Backward(events) {
		if err := c.afterStatement(c.t, event, set); err != nil {
			return err
		}
	}

	return nil
}

// fire calls a trigger's function. If the call is omitted, the result is the row that leaves the change as it is.
func (c *changes) fire(t *changedTable, call *triggerCall) (result value, err error) {
	if err := c.tick(); err != nil {
		return value{}, err
	}
	if call.Function == SuppressRedundantUpdates {
		return c.suppressRedundant(t, call)
	}

	unchanged := call.new
	if call.event == engine.TriggerDelete {
		unchanged = call.old
	}

	db := c.Database()
	table, _ := db.TableByOID(t.rel.t.OID)

	fn, ok := db.FunctionByOID(call.Function)
	if !ok || table == nil || table.TriggerByOID(call.OID) == nil {
		return unchanged, nil // A nested statement has dropped the trigger.
	}

	data := &spi.TriggerData{
		Trigger: call.Trigger,
		Table:   t.rel.t,
		Event:   call.event,
		Row:     t.triggers.row,
		Old:     call.old,
		New:     call.new,
	}
	if schema, ok := db.SchemaByOID(table.Schema); ok {
		data.Schema = schema.Name
	}

	omitted, err := c.live.RunTrigger(table, func() (err error) {
		c.running.triggers++
		defer func() { c.running.triggers-- }()
		result, err = c.CallFunction(&spi.Call{Function: fn, Result: data.Row, Trigger: data})
		return err
	})
	if omitted {
		return unchanged, nil
	}

	return result, err
}

// suppressRedundant implements suppress_redundant_updates_trigger, which skips an update that changes nothing.
func (c *changes) suppressRedundant(t *changedTable, call *triggerCall) (value, error) {
	wrong := ""
	switch {
	case call.event != engine.TriggerUpdate:
		wrong = "on update"
	case call.Type&engine.TriggerBefore == 0:
		wrong = "before update"
	case call.Type&engine.TriggerRow == 0:
		wrong = "for each row"
	}

	if wrong != "" {
		return value{}, sqlstate.Errorf(sqlstate.TriggerProtocolViolated,
			"suppress_redundant_updates_trigger: must be called %s", wrong)
	}

	old, err := t.rel.encode(c.live, call.old.Record().Fields)
	if err != nil {
		return value{}, err
	}
	if next, err := t.rel.encode(c.live, call.new.Record().Fields); next == old || err != nil {
		return value{}, err
	}

	return call.new, nil
}

// Truncate calls truncate between the BEFORE and the AFTER TRUNCATE triggers of tables. The tables must be locked.
func Truncate(s Session, tables []*engine.Table, truncate func() error) error {
	for _, t := range tables {
		if err := s.AllowRowChanges(t.OID); err != nil {
			return err
		}
	}

	if !slices.ContainsFunc(tables, func(t *engine.Table) bool { return len(t.Triggers) > 0 }) {
		return truncate()
	}

	c := newChanges(newExecution(s), s)
	defer c.memory.Close()

	var list []*changedTable
	for _, table := range tables {
		t, err := c.table(table, nil)
		if err != nil {
			return err
		}
		if !slices.Contains(list, t) {
			list = append(list, t)
		}
	}

	for _, t := range list {
		if err := c.beforeStatement(t, engine.TriggerTruncate, nil); err != nil {
			return err
		}
	}

	if err := truncate(); err != nil {
		return err
	}

	for _, t := range list {
		if err := c.afterStatement(t, engine.TriggerTruncate, nil); err != nil {
			return err
		}
	}

	return c.runEvents()
}
