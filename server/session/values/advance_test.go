package values_test

import (
	"testing"

	"seqd/engine/acl"
	"seqd/server/session/values"
)

// Another session can have cached values below the argument, even if the position is already beyond it.
func TestAdvanceEndsEpochWithoutMoving(t *testing.T) {
	s := newSession(t, 5)
	s.grant(acl.Usage | acl.Update)
	s.expect("1", s.next(values.Plain))
	epoch := s.caller().Epoch(s.seq)
	s.expect("5", outcome(s.caller().Advance(s, s.seq, 3)))

	if s.caller().Epoch(s.seq) == epoch {
		t.Error("the epoch did not change, so cached values remain valid")
	}
}
