package session

import (
	"strconv"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/server/session/setguard"
	"seqd/server/sql/parser"
)

// guardRestart applies the setval guard to RESTART WITH inside a function, where dynamic SQL can compute the value
// from a table. Any other fault of the statement is reported when the statement runs.
func (s *Session) guardRestart(p *prepared) error {
	switch stmt := p.stmt.(type) {
	case *parser.AlterSequenceStmt:
		found, _ := s.identity.LookUpRelation(stmt.Name)
		if seq, ok := found.(*engine.Sequence); ok {
			return s.checkRestart(p, seq, stmt.Options)
		}
	case *parser.AlterTableStmt:
		found, _ := s.identity.LookUpRelation(stmt.Name)
		t, ok := found.(*engine.Table)
		for i := 0; ok && i < len(stmt.Commands); i++ {
			seq := s.identityOf(t, stmt.Commands[i].Name)
			if seq != nil && stmt.Commands[i].Kind == parser.AlterSetIdentity {
				if err := s.checkRestart(p, seq, stmt.Commands[i].Options); err != nil {
					return err
				}
			}
		}
	}

	return nil
}

// identityOf returns the sequence of an identity column, or nil if there is none.
func (s *state) identityOf(t *engine.Table, name string) (found *engine.Sequence) {
	s.db().OwnedSequences(t.OID, func(seq *engine.Sequence) bool {
		if n := int(seq.OwnedBy.Column); seq.OwnedBy.Identity && t.Columns[n-1].Name == name {
			found = seq
		}
		return found == nil
	})

	return found
}

func (s *Session) checkRestart(p *prepared, seq *engine.Sequence, options []parser.SeqOption) error {
	for _, o := range options {
		if o.Kind != parser.SeqRestart || seq.Values() == engine.ShuffledValues ||
			!s.identity.Owns(s.identity.OwnerOf(seq)) {
			continue
		}

		value, err := strconv.ParseInt(o.Value, 10, 64)
		if err != nil {
			continue
		}

		scope := s.newScope(nil)
		scope.text = p.text

		restart := setguard.Change{Operation: "RESTART", To: sequence.State{LastValue: value}, Later: true}
		return scope.calls.set(seq.OID, restart, func() error { return nil })
	}

	return nil
}
