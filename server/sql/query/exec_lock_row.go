package query

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// rowLock describes how to lock a row.
type rowLock struct {
	modes engine.LockModes
	wait  waitPolicy
	doing string // The verb for the error context; "" means "locking".
}

// waitPolicy says what to do if another transaction has locked a row (LockWaitPolicy). If two policies apply, the
// greater value wins.
type waitPolicy byte

const (
	waitForRow waitPolicy = iota
	skipLocked
	noWait
)

// rowFate describes what has happened to a row since a statement read it (TM_Result).
type rowFate byte

const (
	rowSame         rowFate = iota
	rowUpdated              // another transaction has committed a new version
	rowGone                 // another transaction has deleted it, or holds a lock and SKIP LOCKED applies
	rowSelfModified         // the transaction itself has changed or deleted it
)

// versions finds the newest versions of rows that were seen at one moment.
type versions struct {
	rel  *heapRelation
	seen Seen
	// newer maps row IDs to the versions that other transactions have committed between seen and followed.
	newer    map[uint64]engine.Row
	followed *engine.Rows
}

// lock locks a row that was seen, and returns its newest version. The table must be locked.
func (v *versions) lock(s Session, number uint32, l rowLock) (engine.Row, rowFate, error) {
	row, _ := v.seen.Rows.Get(number)
	if _, fate, err := v.fate(s, row, l.modes); err != nil || fate >= rowGone {
		return row, fate, err
	}
	if l.modes&engine.ForUpdate == 0 && !v.seen.Committed.Has(row) {
		return row, rowSame, nil // The transaction wrote this row, which implies a lock at least as strong.
	}

	if l.modes == engine.ForKeyShare && l.wait == waitForRow {
		// After waiting for a row, continue with its newest version even if the key is unchanged.
		got, err := v.rel.lock(s, row, rowLock{modes: l.modes, wait: skipLocked})
		if err != nil {
			return row, rowGone, err
		}
		if !got {
			return v.take(s, row, l, engine.ForShare)
		}
	}

	return v.take(s, row, l, l.modes)
}

// take locks a row, and returns its newest version and its fate for the given lock modes.
func (v *versions) take(s Session, row engine.Row, l rowLock, modes engine.LockModes) (engine.Row, rowFate, error) {
	before := s.RowLocks().RowCount()
	if got, err := v.rel.lock(s, row, l); !got || err != nil {
		return row, rowGone, err
	}

	newest, fate, err := v.fate(s, row, modes)
	if fate == rowGone {
		s.RowLocks().UnlockTo(before) // Do not make other transactions wait for a row that is gone.
	}

	return newest, fate, err
}

// lock locks a row in all its versions. It returns false if the row is to be skipped.
func (r *heapRelation) lock(s Session, row engine.Row, l rowLock) (bool, error) {
	got, err := s.RowLocks().LockWithin(r.t.OID, engine.LockRow, row.ID(), l.modes, l.wait != waitForRow)
	switch {
	case err != nil:
		e := *sqlstate.From(err)
		if l.doing == "" {
			l.doing = "locking"
		}
		e.Where = "while " + l.doing + " tuple " + placeOf(row.Number).Text() + " in relation \"" + r.t.Name + "\""
		return false, &e
	case !got && l.wait == noWait:
		return false, sqlstate.Errorf(sqlstate.LockNotAvailable,
			"could not obtain lock on row in relation \"%s\"", r.t.Name)
	}

	return got, nil
}

// fate returns the newest version of a row, and what has happened to the row. With ForKeyShare, an update that leaves
// the key columns unchanged is ignored.
func (v *versions) fate(s Session, row engine.Row, modes engine.LockModes) (engine.Row, rowFate, error) {
	now, err := s.Peek(v.rel.t.OID)
	switch {
	case err != nil || now.Rows.Has(row):
		return row, rowSame, err
	case now.Committed.Has(row) || !v.seen.Committed.Has(row):
		return row, rowSelfModified, nil
	}

	newest, there := v.successor(row, now.Committed)
	if there && modes == engine.ForKeyShare {
		if same, err := v.rel.sameKeys(s, row, newest); same || err != nil {
			return row, rowSame, err
		}
	}

	switch repeatable, _ := s.Repeatable(); {
	case repeatable && !there && modes&engine.Writing != 0:
		return row, rowGone, errConcurrent("delete")
	case repeatable:
		return row, rowGone, errConcurrent("update")
	case !there:
		return row, rowGone, nil
	case !now.Rows.Has(newest):
		return row, rowSelfModified, nil
	}

	return newest, rowUpdated, nil
}

func errConcurrent(what string) error {
	return sqlstate.Errorf(sqlstate.SerializationFailure, "could not serialize access due to concurrent %s", what)
}

// successor returns the newer version of a row in now, which no longer contains the row itself.
func (v *versions) successor(row engine.Row, now *engine.Rows) (engine.Row, bool) {
	if v.newer == nil {
		v.newer = map[uint64]engine.Row{}
		v.followed = v.seen.Committed
	}

	v.followed.Changes(now, func(gone engine.Row) {
		if v.newer[gone.ID()] == gone {
			delete(v.newer, gone.ID())
		}
	}, func(added engine.Row) { v.newer[added.ID()] = added })

	v.followed = now
	newest, there := v.newer[row.ID()]
	return newest, there
}

// sameKeys reports whether two versions of a row are equal in all columns that a foreign key could reference.
func (r *heapRelation) sameKeys(s Session, a, b engine.Row) (bool, error) {
	x := make([]value, len(r.columns))
	y := make([]value, len(r.columns))
	if err := r.decodeFor(s, a, x); err != nil {
		return false, err
	}
	err := r.decodeFor(s, b, y)
	return err == nil && sameColumns(r, r.keyColumns, x, y), err
}

// deleting is the lock on a row that is to be deleted.
var deleting = rowLock{modes: engine.ForUpdate | engine.Writing, doing: "deleting"}

// updating returns the lock that is needed to update a row from old to next.
func (r *heapRelation) updating(old, next []value) rowLock {
	if sameColumns(r, r.keyColumns, old, next) {
		return rowLock{modes: engine.ForNoKeyUpdate | engine.Writing, doing: "updating"}
	}
	return rowLock{modes: engine.ForUpdate | engine.Writing, doing: "updating"}
}
