package session

import (
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence"
	"seqd/engine/sql/query"
	"seqd/protocol/sqlstate"
)

// Many applications keep their sequences in seqd and their rows in another database. In seqd, their tables are
// empty and max(id) is NULL. The usual statement for resynchronizing a sequence would then reset it to 1 and cause
// duplicates:
//
//	SELECT setval('s', COALESCE((SELECT max(id) FROM t), 1))
//
// Two rules prevent such duplicates:
//   - A statement that reads a table that has never had rows cannot move a sequence backward, unless all values of
//     the sequence went to INSERTs that were rolled back (see restore.Reclaimable).
//   - A statement that reads an incomplete table (see partial_table.go) cannot call setval at all. The largest key
//     may be in a missing row.

// setvalGuard is the query.Session of a statement that uses tables. It restricts setval to prevent duplicates.
type setvalGuard struct {
	evaluator
	sources   []query.Source // Tables that the statement reads.
	firstRows bool           // The statement inserts into a table that has never had rows.
	complete  bool           // An earlier setval call of this statement found that all sources are complete.
}

// evaluatorFor returns the query.Session with which to run a statement's plan.
func (s *Session) evaluatorFor(p *prepared) query.Session {
	e, plan := evaluator{s}, p.plan
	firstRows := slices.ContainsFunc(plan.InsertTargets(), func(table engine.OID) bool { return !e.Rows(table).Used() })
	if plan.CallsFunctions() || plan.Changes() || s.tx.frame != nil { // Triggers and constraints can call functions.
		scope := s.newScope(plan)
		scope.sources, scope.firstRows, scope.text = plan.Sources(), firstRows, p.text
		if plan.CallsFunctions() {
			scope.keepOwnRows()
		}
		return scope
	}
	if !firstRows && len(plan.Sources()) == 0 {
		return e
	}
	return &setvalGuard{evaluator: e, sources: plan.Sources(), firstRows: firstRows}
}

// NextVal implements query.Session. It records the values that go to the first rows of a table.
func (e *setvalGuard) NextVal(oid engine.OID) (int64, error) {
	value, err := e.evaluator.NextVal(oid)
	if err != nil || !e.firstRows || engine.IsTemporary(oid) {
		return value, err
	}
	if seq, ok := e.s.db().SequenceByOID(oid); ok {
		e.s.directory.reclaimable.Note(engine.SequenceID{Database: e.s.database, Sequence: oid}, seq.Params, e.s.epochOf(oid), value)
	}
	return value, nil
}

// SetVal implements query.Session. It always fails if the statement reads an incomplete table. If the statement
// reads a table that has never had rows, it fails only if the sequence would move backward.
func (e *setvalGuard) SetVal(oid engine.OID, value int64, isCalled bool) (int64, error) {
	// A dump passes constants to setval, so a statement that reads a table is not part of one.
	if seq, err := e.s.sequenceByOID(oid); err == nil && seq.Values() == engine.ShuffledValues {
		if _, _, err := e.s.sequenceToSet(oid, "setval()"); err != nil {
			return 0, err
		}
		return 0, engine.ErrSetShuffled("setval", seq)
	}
	to := sequence.State{LastValue: value, IsCalled: isCalled}
	reclaimed, err := e.check(oid, to, "setval")
	if err != nil {
		return 0, err
	}
	result, err := e.evaluator.SetVal(oid, value, isCalled)
	if err == nil && reclaimed != nil {
		e.s.directory.reclaimable.Set(engine.SequenceID{Database: e.s.database, Sequence: oid}, reclaimed.Params, e.s.epochOf(oid), to)
	}
	return result, err
}

// check returns an error if the statement must not set a sequence to the given state. It returns the sequence if the
// change is allowed because all of its values are reclaimable.
func (e *setvalGuard) check(oid engine.OID, to sequence.State, operation string) (reclaimed *engine.Sequence, _ error) {
	incomplete, why := e.incompleteSource()
	if why == "" && !e.readsUnusedTable(oid) {
		return nil, nil
	}
	m, err := e.s.entryFor(oid)
	if err == nil {
		err = e.s.checkSequencePrivilege(m, acl.Update)
	}
	if err != nil {
		return nil, err
	}
	seq, err := e.s.sequenceByOID(oid)
	if err != nil {
		return nil, err
	}
	now, err := e.s.sequenceState(oid)
	if err != nil {
		return nil, err
	}
	if why != "" {
		return nil, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "cannot set sequence \"%s\" from a table that is missing rows", seq.Name).
			WithDetail("Table \"%s\" is incomplete: %s. A value computed from it, such as max(id), may be lower than IDs that are already in use. The sequence's last value is %d, and %s was called with %d.", incomplete, why, now.LastValue, operation, to.LastValue).
			WithHint("Compute the value in the database that has all the rows, and pass it to seqd.advance as a constant. If the table does have all its rows, run ALTER TABLE ... RESET (seqd.incomplete).")
	}
	// Values before START may be in use, because START is often chosen to lie beyond the keys of another database.
	beforeStart := movesBackward(to, sequence.State{LastValue: seq.Params.Start}, seq.Params.Increment)
	id := engine.SequenceID{Database: e.s.database, Sequence: oid}
	if !beforeStart && e.s.directory.reclaimable.All(id, seq.Params, e.s.epochOf(oid), now) {
		return seq, nil
	}
	if movesBackward(to, now, seq.Params.Increment) {
		return nil, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "cannot move sequence \"%s\" backward based on a table that has never had rows", seq.Name).
			WithDetail("The table's rows are probably stored in another database. The sequence's last value is %d, and %s was called with %d.", now.LastValue, operation, to.LastValue).
			WithHint("Compute the value in the database that has the rows, and pass it to seqd.advance as a constant.")
	}
	return nil, nil
}

// Advance implements query.Session. It fails if the statement reads an incomplete table, because the sequence could
// then remain below the keys of the missing rows.
func (e *setvalGuard) Advance(oid engine.OID, value int64) (int64, error) {
	incomplete, why := e.incompleteSource()
	if why == "" {
		return e.evaluator.Advance(oid, value)
	}
	_, seq, err := e.s.sequenceToSet(oid, "seqd.advance()")
	if err != nil {
		return 0, err
	}
	return 0, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "cannot advance sequence \"%s\" from a table that is missing rows", seq.Name).
		WithDetail("Table \"%s\" is incomplete: %s. A value computed from it, such as max(id), may be lower than IDs that are already in use.", incomplete, why).
		WithHint("Compute the value in the database that has all the rows, and pass it to seqd.advance as a constant.")
}

// epochOf returns the epoch of a sequence that the session has used, or 0 if the sequence has been replaced since.
func (s *state) epochOf(oid engine.OID) uint64 {
	if p, ok := s.privatePosition(oid); ok {
		return p.Epoch
	}
	if m := s.sequences[oid]; m != nil && m.handle != nil {
		return m.handle.Epoch()
	}
	return 0
}

// incompleteSource returns the name of an incomplete table that the statement reads, and the reason why the table is
// incomplete. The reason is "" if there is no such table.
func (e *setvalGuard) incompleteSource() (name, why string) {
	if e.complete {
		return "", ""
	}
	tables := e.s.tables()
	for _, source := range e.sources {
		if t, ok := tables.DB.TableByOID(source.Table); ok {
			if why := tables.WhyIncomplete(source.Table, source.Only); why != "" {
				return t.Name, why
			}
		}
	}
	e.complete = true
	return "", ""
}

// readsUnusedTable reports whether the new value of a sequence may come from a table that has never had rows.
func (e *setvalGuard) readsUnusedTable(seq engine.OID) bool {
	if engine.IsTemporary(seq) {
		return false // No other database has rows with keys from a temporary sequence.
	}
	tables := e.s.tables()
	return slices.ContainsFunc(e.sources, func(source query.Source) bool { return !tables.HadRows(source.Table) })
}

// movesBackward reports whether changing a sequence from state b to state a could make it repeat values.
func movesBackward(a, b sequence.State, increment int64) bool {
	switch {
	case a.LastValue == b.LastValue:
		return b.IsCalled && !a.IsCalled
	case increment < 0:
		return a.LastValue > b.LastValue
	}
	return a.LastValue < b.LastValue
}
