package session

import (
	"time"
	"weak"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// A statement resolves the name of a sequence before it uses the sequence. In between, another transaction can drop
// the sequence and create a new one with the same name. The rest of the statement then uses the new sequence.

// recreation records that a statement was planned with a catalog whose sequences have since been replaced.
type recreation struct {
	statement time.Time // Start time of the statement.
	catalog   weak.Pointer[engine.Catalog]
}

// recreatedSequence handles the error from an operation on a sequence that no longer exists. It returns the OID of
// the new sequence with the same name, or the given error if there is none.
func (s *state) recreatedSequence(m *sequenceEntry, gone error) (engine.OID, error) {
	if sqlstate.CodeOf(gone) != sqlstate.UndefinedTable || s.tx.overlay != nil {
		return engine.InvalidOID, gone
	}
	if err := s.backend.CatchUp(s.interrupt); err != nil {
		return engine.InvalidOID, s.clientError(err)
	}
	next := s.nowNamedLike(m.seen, m.oid)
	if next == engine.InvalidOID || next == m.oid {
		return engine.InvalidOID, gone
	}
	s.tx.recreated = &recreation{s.statementTime(), weak.Make(m.seen)} // The entry m keeps the catalog alive.
	return next, nil
}

// entryOrSuccessor is like entryFor. After recreatedSequence, it also follows the name of any sequence that was
// dropped since the statement was planned.
func (s *state) entryOrSuccessor(oid engine.OID) (*sequenceEntry, error) {
	m, err := s.entryFor(oid)
	if err != nil && s.tx.recreated != nil && s.tx.recreated.statement.Equal(s.statement) {
		if next := s.nowNamedLike(s.tx.recreated.catalog.Value(), oid); next != engine.InvalidOID {
			return s.entryFor(next)
		}
	}
	return m, err
}

// nowNamedLike returns the sequence that now has the name that a sequence had in an earlier catalog, or InvalidOID. The
// catalog may be nil (see releaseCatalogs).
func (s *state) nowNamedLike(earlier *engine.Catalog, oid engine.OID) engine.OID {
	now := s.db()
	if earlier == nil || now == nil {
		return engine.InvalidOID
	}
	if then, ok := earlier.DatabaseByOID(s.database); ok {
		if old, ok := then.SequenceByOID(oid); ok {
			if next, ok := now.Sequence(old.Schema, old.Name); ok {
				return next.OID
			}
		}
	}
	return engine.InvalidOID
}
