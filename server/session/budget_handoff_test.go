package session

import (
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/server/sql/budget"
)

// handOffCounter is a connection that counts the calls of HandOff.
type handOffCounter struct {
	*script
	count int
}

func (c *handOffCounter) HandOff() { c.count++ }

func TestRequestAfterSlowRequestStartsWithHandOff(t *testing.T) {
	node := budget.NewNode(5<<20, 5<<20, 2)
	s := openBudgeted(t, newMemory(), nil, node, 1)
	conn := &handOffCounter{script: s.c}
	s.conn = conn

	expectHandOffs := func(when string, want int) {
		conn.count = 0
		s.send(&pgproto3.Sync{})
		if conn.count != want {
			t.Errorf("%s: %d handoffs, want %d", when, conn.count, want)
		}
	}

	s.send(simple("SELECT sum(g) FROM generate_series(1, 1000000) g"))
	expectHandOffs("after a long-running statement", 1)
	expectHandOffs("after a brief request", 0)

	// A large allocation makes a statement slow, but not long-running.
	allocate := func() { s.timeSlice().Meter().Grow(1 << 20) }
	allocate()
	expectHandOffs("on an idle node", 0)

	allocate()
	node.NewTimeSlice(func() <-chan struct{} { return nil }).Enter()
	expectHandOffs("on a busy node", 1)
	expectHandOffs("after a brief request on a busy node", 0)
}

func TestLargeMessageTakesTimeSlice(t *testing.T) {
	s := openBudgeted(t, newMemory(), nil, budget.NewNode(5<<20, 5<<20, 2), 1)
	for size, want := range map[int64]bool{slowInput - 1: false, slowInput: true} {
		s.account().input = size
		_, _ = s.runGuarded(func() error {
			if got := s.slice.LikelySlow(); got != want {
				t.Errorf("a message of %d bytes counts as slow: %v, want %v", size, got, want)
			}
			return nil
		})
	}
}
