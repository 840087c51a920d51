package session

import (
	"slices"

	"seqd/engine"
	"seqd/server/session/setguard"
	"seqd/server/sql/dumprules"
	"seqd/server/sql/query"
)

// setvalGuard is the query.Session of a statement that uses tables. It restricts setval to prevent duplicates.
type setvalGuard struct {
	evaluator
	guard setguard.Guard
}

// evaluatorFor returns the query.Session with which to run a statement's plan.
func (s *Session) evaluatorFor(p *prepared) query.Session {
	e := evaluator{s}
	plan := p.plan
	guard := setguard.Guard{Sources: plan.Sources()}

	unused := func(table engine.OID) bool { return !unguarded{e}.HadCommittedRows(table) }
	if targets := plan.ChangeTargets(); slices.ContainsFunc(targets, unused) && !(unguarded{e}).Disposable() {
		guard.Targets = targets
	} else if targets == nil && s.tx.frame != nil { // A default or a trigger allocates values for its caller's rows.
		guard.Targets = s.tx.frame.caller.targets
	}

	if plan.CallsFunctions() || plan.Changes() || s.tx.frame != nil { // Triggers and constraints can call functions.
		scope := s.newScope(plan)
		scope.guard = guard
		scope.targets = guard.Targets
		scope.text = p.text
		if plan.CallsFunctions() {
			scope.keepOwnRows()
		}
		return scope
	}

	if len(guard.Sources) == 0 {
		return e
	}

	return &setvalGuard{e, guard}
}

// NextVal implements query.Session.
func (e *setvalGuard) NextVal(oid engine.OID) (int64, error) {
	value, err := e.evaluator.NextVal(oid)
	if err == nil {
		e.guard.Allocated(unguarded{e.evaluator}, oid, value)
	}
	return value, err
}

// IdentityValue implements query.Session.
func (e *setvalGuard) IdentityValue(oid engine.OID) (int64, error) {
	value, err := e.evaluator.IdentityValue(oid)
	if err == nil {
		e.guard.Allocated(unguarded{e.evaluator}, oid, value)
	}
	return value, err
}

// SetVal implements query.Session.
func (e *setvalGuard) SetVal(oid engine.OID, value int64, isCalled bool) (int64, error) {
	return e.guard.SetVal(unguarded{e.evaluator}, oid, value, isCalled)
}

// SetValAsRange implements query.Session.
func (e *setvalGuard) SetValAsRange(oid engine.OID, value engine.SetvalArgument, isCalled bool) (int64, bool, error) {
	return e.guard.SetValAsRange(unguarded{e.evaluator}, oid, value, isCalled)
}

// Advance implements query.Session.
func (e *setvalGuard) Advance(oid engine.OID, value int64) (int64, error) {
	return e.guard.Advance(unguarded{e.evaluator}, oid, value)
}

// Skip implements query.Session.
func (e *setvalGuard) Skip(function string, oid engine.OID, count engine.SkipCount, atCommit bool) (int64, error) {
	if err := e.guard.CheckAdvance(unguarded{e.evaluator}, oid, function); err != nil {
		return 0, err
	}
	return e.evaluator.Skip(function, oid, count, atCommit)
}

func (s *Session) reclaimable() *dumprules.Reclaimable { return &s.directory.reclaimable }

// alteredEpochs returns the current epochs of the sequences that a commit alters without moving them.
func (s *Session) alteredEpochs(c *engine.Commit) (epochs map[engine.SequenceID]uint64) {
	if c == nil {
		return nil
	}

	for _, w := range c.Writes {
		put, ok := w.(*engine.PutSequence)
		if !ok || put.Move != engine.MoveNone {
			continue
		}

		id := engine.SequenceID{Database: c.Database, Sequence: put.Sequence.OID}
		if at, ok := s.backend.Replicated(id); ok {
			if epochs == nil {
				epochs = map[engine.SequenceID]uint64{}
			}
			epochs[id] = at.Epoch
		}
	}

	return epochs
}

// unguarded implements setguard.Session.
type unguarded struct{ evaluator }

func (u unguarded) Tables() dumprules.Tables    { return u.s.partialTables().Tables() }
func (u unguarded) Epoch(oid engine.OID) uint64 { return u.s.caller().Epoch(oid) }

func (u unguarded) Cached(oid engine.OID) uint64 { return u.s.caller().Cached(oid) }

func (u unguarded) HadOversizedMessage() bool { return u.s.hadOversized }

func (u unguarded) Disposable() bool {
	return u.s.directory.Disposable != nil && u.s.directory.Disposable()
}

func (u unguarded) HadCommittedRows(table engine.OID) bool {
	if engine.IsTemporary(table) {
		rows, _ := u.s.temp.Rows(table)
		return rows.Used()
	}
	return u.s.backend.Contents().Rows(u.s.database, table).Used()
}

func (u unguarded) Settable(oid engine.OID, function string) (*engine.Sequence, error) {
	return u.s.caller().Settable(oid, function)
}

func (u unguarded) Reclaimable(oid engine.OID) (*dumprules.Reclaimable, engine.SequenceID) {
	return u.s.reclaimable(), engine.SequenceID{Database: u.s.database, Sequence: oid}
}
