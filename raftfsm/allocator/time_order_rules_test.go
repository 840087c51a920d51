package allocator

import (
	"testing"
	"time"
)

// TestNewLeaderWithSlowClockKeepsTimeOrder checks that a time-ordered sequence resumes from its replicated position,
// even if the new leader's clock is behind that position.
func TestNewLeaderWithSlowClockKeepsTimeOrder(t *testing.T) {
	withTimeOrder(t, time.Millisecond, func(t *testing.T, l *fakeLog, s *Sequence, wall *fakeWall) {
		value(t, s, 1)
		l.crash()
		reserved := l.position(s.id).State.LastValue
		wall.skew.Store(int64(-time.Hour))
		l.lead(DefaultPrelogMax)
		if got := value(t, l.a.Sequence(s.id), 1); got <= reserved {
			t.Errorf("the new leader returned %d, but the previous one had reserved the values up to %d", got, reserved)
		}
	})
}
