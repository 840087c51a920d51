package forward

import (
	"testing"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// The flag nearClock keeps a role without the UPDATE privilege from exhausting a sequence, so the leader must get it.
func TestLeaderLimitsForwardedRange(t *testing.T) {
	c := newCluster(t, 2, nil)
	c.lead(0)
	s := c.nodes[0].create(t, "s", nil).at(t, c.nodes[1])

	for _, row := range []struct {
		size      uint64
		nearClock bool
		want      sqlstate.Code
	}{
		{5, true, sqlstate.SuccessfulCompletion},
		{engine.MaxUsageRange + 1, true, sqlstate.SuccessfulCompletion},
		{1 << 60, true, sqlstate.InsufficientPrivilege},
		{1 << 60, false, sqlstate.SuccessfulCompletion},
	} {
		block, _, err := s.NextRange(t.Context(), 1, row.size, row.nearClock)
		if sqlstate.CodeOf(err) != row.want || (err == nil && block.Count() != row.size) {
			t.Errorf("size %#x, nearClock=%v: got %v, %v, want %s", row.size, row.nearClock, block, err, row.want)
		}
	}
}
