package query

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// meets reports whether the row in the table's frame conflicts with an existing row. If so, it runs the action of ON
// CONFLICT.
func (c *changer) meets() (bool, error) {
	keys := c.onConflict.keys
	if keys == nil {
		keys = c.t.keys
	}

	before := c.RowLocks().RowCount()
	for _, k := range keys {
		if c.t.deferrable(k) {
			return false, sqlstate.New(sqlstate.ObjectNotInPrerequisiteState,
				"ON CONFLICT does not support deferrable unique constraints/exclusion constraints as arbiters")
		}

		held := c.RowLocks().RowCount()
		key, err := c.t.keyOf(k)
		if err != nil {
			return false, err
		}

		if twin, err := c.keylessTwin(c.t, k); err != nil {
			return false, err
		} else if twin.bytes != nil {
			key = twin
		}

		if c.RowLocks().RowCount() != held {
			before = c.RowLocks().RowCount() // The locks of a function in the index must not be released.
		}
		if key.bytes == nil {
			continue
		}

		row, taken, err := c.claim(c.t, key, c.conflictLock())
		if err != nil {
			return false, err
		}
		if !taken {
			continue
		}

		_, reads := c.Repeatable()
		reads.note(c.t.rel.t.OID, k, key.bytes)
		if err := c.mustSee(c.t.rel.t.OID, row); err != nil || !c.onConflict.update {
			c.RowLocks().UnlockTo(before) // the row's other keys are not needed
			return true, err
		}

		return true, c.updateExisting(row)
	}

	return false, nil
}

// conflictLock returns the lock mode for an existing row that conflicts with a new one (ExecUpdateLockMode).
func (c *changer) conflictLock() engine.LockModes {
	if !c.onConflict.update {
		return engine.AwaitingWriter
	}

	writing := engine.Writing
	if c.onConflict.where >= 0 {
		writing = 0 // If the condition is false, the row is locked but not written.
	}

	for _, a := range c.onConflict.set {
		if a.column != inCell && slices.Contains(c.t.rel.keyColumns, c.t.rel.columns[a.column].Attnum) {
			return engine.ForUpdate | writing
		}
	}

	return engine.ForNoKeyUpdate | writing
}

// updateExisting runs DO UPDATE on the existing row that conflicts with the new one.
func (c *changer) updateExisting(row engine.Row) error {
	on := c.onConflict
	number := row.Number
	byNested := c.hasNestedWrites() && c.t.tx.Made(c.t.rel.t.OID, row) && !c.versionsOf(c.t.rel).seen.Rows.Has(row)
	if c.touched[number] || byNested {
		return sqlstate.New(sqlstate.CardinalityViolation,
			"ON CONFLICT DO UPDATE command cannot affect row a second time").
			WithHint("Ensure that no rows proposed for insertion within the same command have duplicate constrained values.")
	}

	copy(c.f.row[on.excluded:], c.t.f.row)
	if _, err := c.t.get(number); err != nil {
		return err
	}

	c.see(number)
	if on.where >= 0 {
		if v, err := c.q.targets[on.where].eval(c.f); err != nil || !v.Bool() {
			return err
		}
	}

	c.met = true
	defer func() { c.met = false }()

	old := slices.Clone(c.t.f.row)
	if err := c.assign(on.set); err != nil {
		return err
	}

	return c.updateOne(number, number, on.set, old)
}
