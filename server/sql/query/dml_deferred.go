package query

import (
	"maps"
	"slices"

	"seqd/engine"
	"seqd/server/sql/budget"
)

// DeferredChecks is the list of a transaction's pending constraint checks. A bulk load defers a check for each row,
// so the checks are small, and share everything that does not depend on the row.
type DeferredChecks struct {
	list  []deferredCheck // Elements are never modified, because savepoints share them.
	bytes int64
}

// deferredCheck is a pending check on one row. It corresponds to a pending trigger event in PostgreSQL.
type deferredCheck struct {
	*checkTarget
	old    *[]value // See event.old; nil if that is nil.
	number uint32   // Row number.
	bytes  uint32   // Memory that the check has added to the list.
}

// checkTarget is a constraint, and the table whose rows are checked against it.
type checkTarget struct {
	constraint *engine.Constraint
	table      *changedTable
	foreign    *foreignKey // Nil for a unique constraint.
	unique     *indexKey   // Nil for a foreign key.
}

// Approximate sizes in bytes of the parts of a DeferredChecks.
const (
	checkSize        = 32   // A deferredCheck, with the spare capacity of the list.
	targetSize       = 3000 // A checkTarget, with the parts of its statement that it keeps alive.
	targetColumnSize = 100  // A column of the target's table.
)

// recentChecks is the number of checks that are searched for a target that a new check can share.
const recentChecks = 64

// same reports whether two targets, possibly of different statements, use the same definitions.
func (t *checkTarget) same(u *checkTarget) bool {
	if t.constraint != u.constraint || (t.foreign != nil && t.foreign.parent != u.foreign.parent) {
		return false
	}
	a, b := t.table, u.table
	return a == b || (a.tx == b.tx && a.rel.t == b.rel.t && maps.Equal(a.rel.enums, b.rel.enums))
}

// add queues a check. The arguments number and old are as in an event.
func (d *DeferredChecks) add(target checkTarget, number uint32, old []value) {
	c := deferredCheck{number: number}
	bytes := checkSize
	for _, recent := range slices.Backward(d.list[max(0, len(d.list)-recentChecks):]) {
		if recent.same(&target) {
			c.checkTarget = recent.checkTarget
			break
		}
	}

	if c.checkTarget == nil {
		c.checkTarget = new(target)
		bytes += targetSize + targetColumnSize*len(target.table.rel.columns)
	}

	if len(old) > 0 {
		c.old = d.lastOld()
		if c.old == nil || &(*c.old)[0] != &old[0] { // Several keys can refer to one row.
			c.old = new(old)
			bytes += budget.RowBytes(old)
		}
	}

	c.bytes = uint32(bytes)
	d.push(c)
}

func (d *DeferredChecks) lastOld() *[]value {
	if len(d.list) == 0 {
		return nil
	}
	return d.list[len(d.list)-1].old
}

func (d *DeferredChecks) push(c deferredCheck) {
	d.list = append(d.list, c)
	d.bytes += int64(c.bytes)
}

// Len returns the number of pending checks.
func (d *DeferredChecks) Len() int { return len(d.list) }

// Bytes returns the approximate memory use of the pending checks.
func (d *DeferredChecks) Bytes() int64 { return d.bytes }

// Shares reports whether two versions of the list use the same array.
func (d *DeferredChecks) Shares(other *DeferredChecks) bool {
	return len(d.list) > 0 && len(other.list) > 0 && &d.list[0] == &other.list[0]
}

// DropLater frees the checks that were added after the copy d was made. Later copies become invalid.
func (d *DeferredChecks) DropLater() {
	later := d.list[len(d.list):cap(d.list)]
	for i := 0; i < len(later) && later[i].checkTarget != nil; i++ {
		later[i] = deferredCheck{}
	}
}

// HasTable reports whether a check is pending for a row of the table.
func (d *DeferredChecks) HasTable(table engine.OID) bool {
	return slices.ContainsFunc(d.list, func(c deferredCheck) bool { return c.table.rel.t.OID == table })
}

// Run runs and removes the pending checks, except those of the constraints for which keep returns true. If a check
// fails, no check is removed.
func (d *DeferredChecks) Run(s Session, keep func(*engine.Constraint) bool) error {
	isDue := func(c deferredCheck) bool { return !keep(c.constraint) }
	if !slices.ContainsFunc(d.list, isDue) {
		return nil
	}

	var left DeferredChecks
	for i := 0; i < len(d.list); i++ { // A check may append more checks.
		if c := d.list[i]; !isDue(c) {
			left.push(c)
		} else if err := c.run(s); err != nil {
			return err
		}
	}

	*d = left
	return nil
}

func (d deferredCheck) run(s Session) error {
	c := newChanges(newExecution(s), s)
	defer c.memory.Close()

	if f := d.table.f; f.changes != nil { // SET CONSTRAINTS is nested in the statement that owns the frame.
		defer copy(f.row, slices.Clone(f.row))
	}
	if err := c.tick(); err != nil {
		return err
	}
	if d.foreign == nil {
		return c.again(duplicate{d.table, d.unique, d.number})
	}

	e := event{key: d.foreign, t: d.table, number: d.number}
	if d.old != nil {
		e.old = *d.old
	}

	return c.follow(e)
}
