package query

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/spi"
)

// A trigger or a volatile function runs nested statements while its caller is only partly done. These rules keep the
// caller correct:
//
//   - DDL cannot change or truncate a table that a caller changes (Running.Changes).
//   - A row that a nested statement has changed cannot be changed by the caller (errTriggered).
//   - The caller discards what it knows about unique keys after any nested write (keyBatch.writes).
//   - A pending foreign key action carries its own values, and does not depend on the parent row (event.next).

// Running holds the statements of a session that are waiting for a user-defined function to return.
type Running struct {
	callers  []*execution // Outermost first.
	writes   uint64       // Number of data-modifying statements that have begun.
	triggers int          // Number of trigger functions that are running.
	// converting lists the tables whose rows ALTER TABLE is converting. Their rows do not match their columns.
	converting []engine.OID
	// Load is set while the client's statement loads the rows of a dump.
	Load DumpLoad
	// Mode is the strictest mode of the calls of Session.RunAsOwner that are in effect, or 0 if there are none.
	Mode OwnerMode
	// IndexPath is set while a key is computed again, because the session's search path lacks a name that it needs.
	IndexPath bool
}

// Changes reports whether a waiting statement changes the rows of a table, directly or by a referential action.
func (r *Running) Changes(table engine.OID) bool {
	return slices.ContainsFunc(r.callers, func(caller *execution) bool {
		return caller.changes != nil && caller.changes.tables[table] != nil
	})
}

// Converts reports whether ALTER TABLE is converting the rows of a table, so that no statement can read them.
func (r *Running) Converts(table engine.OID) bool { return slices.Contains(r.converting, table) }

// InTrigger reports whether a trigger function is running.
func (r *Running) InTrigger() bool { return r.triggers > 0 }

// ErrInUse returns the error for a statement that is not allowed on a table that a waiting statement uses.
func ErrInUse(statement, table string) error {
	return sqlstate.Errorf(sqlstate.ObjectInUse,
		"cannot %s \"%s\" because it is being used by active queries in this session", statement, table)
}

// CallFunction implements Session.
func (r *execution) CallFunction(call *spi.Call) (value, error) {
	running := r.Running()
	depth := len(running.callers)
	running.callers = append(running.callers, r)
	defer func() { running.callers = slices.Delete(running.callers, depth, depth+1) }()
	return r.Session.CallFunction(call)
}

// TriggerDepth implements function.Session.
func (r *execution) TriggerDepth() int { return r.Running().triggers }

// newChanges returns the state of a statement that changes or checks rows. live is the session without a snapshot.
func newChanges(r *execution, live Session) *changes {
	running := live.Running()
	r.changes = &changes{execution: r, live: live, running: running, began: running.writes}
	return r.changes
}

// convert records that ALTER TABLE is converting the rows of a table, until done is called.
func (r *Running) convert(table engine.OID) (done func()) {
	outer := r.converting
	r.converting = append(slices.Clip(outer), table)
	return func() { r.converting = outer }
}

// hasNestedWrites reports whether another data-modifying statement has run since this one began.
func (c *changes) hasNestedWrites() bool { return c.running.writes != c.began }

// changedByNested reports whether a row that the transaction has changed since the statement began was changed by a
// nested statement, and not by one of the statement's own parts.
func (c *changer) changedByNested(number uint32) bool {
	if !c.hasNestedWrites() || c.touched[number] {
		return false
	}
	return !slices.ContainsFunc(c.changers, func(other *changer) bool {
		return other.t == c.t && other.touched[number]
	})
}

// errTriggered returns the error for a row that a nested statement has changed. action is what the statement was
// about to do with the row.
func errTriggered(action string) error {
	return sqlstate.Errorf(sqlstate.TriggeredDataChangeViolation,
		"tuple to be %s was already modified by an operation triggered by the current command", action).
		WithHint("Consider using an AFTER trigger instead of a BEFORE trigger to propagate changes to other rows.")
}
