package session

import (
	"seqd/engine/sql/namespace"
	"seqd/protocol/sqlstate"
)

// named returns an error or notice with the names of types in it. It was made with marks for those of
// enums and domains: see pgtypes.Mark.
func (s *Session) named(e *sqlstate.Error) *sqlstate.Error {
	named := *e
	for _, text := range []*string{&named.Message, &named.Detail, &named.Hint} {
		*text = namespace.NameTypes(s.evaluator(), *text)
	}
	if named.Message == e.Message && named.Detail == e.Detail && named.Hint == e.Hint {
		return e
	}
	return &named
}
