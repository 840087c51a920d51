package session

import (
	"seqd/engine/sql/namespace"
	"seqd/protocol/sqlstate"
)

// withTypeNames returns an error or notice in which the placeholders for enum and domain types are replaced by the
// type names. See pgtypes.Mark.
func (s *Session) withTypeNames(e *sqlstate.Error) *sqlstate.Error {
	named := *e
	for _, text := range []*string{&named.Message, &named.Detail, &named.Hint} {
		*text = namespace.NameTypes(s.evaluator(), *text)
	}
	if named.Message == e.Message && named.Detail == e.Detail && named.Hint == e.Hint {
		return e
	}
	return &named
}
