package session

import (
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/engine/sql/budget"
)

// handOffCounter is a connection that counts the calls of HandOff.
type handOffCounter struct {
	*script
	count int
}

func (c *handOffCounter) HandOff() { c.count++ }

func TestRequestAfterSlowRequestStartsWithHandOff(t *testing.T) {
	s := openBudgeted(t, newMemory(), nil, budget.NewNode(5<<20, 5<<20, 2), 1)
	conn := &handOffCounter{script: s.c}
	s.conn = conn
	s.send(simple("SELECT sum(g) FROM generate_series(1, 100000) g"))
	for request, want := range []int{1, 0} {
		conn.count = 0
		if s.send(&pgproto3.Sync{}); conn.count != want {
			t.Errorf("request %d after the slow one: %d handoffs, want %d", request+1, conn.count, want)
		}
	}
}

func TestLargeMessageTakesTimeSlice(t *testing.T) {
	s := openBudgeted(t, newMemory(), nil, budget.NewNode(5<<20, 5<<20, 2), 1)
	for size, want := range map[int64]bool{slowInput - 1: false, slowInput: true} {
		s.account().input = size
		_, _ = s.runGuarded(func() error {
			if got := s.slice.WasSlow(); got != want {
				t.Errorf("a message of %d bytes counts as slow: %v, want %v", size, got, want)
			}
			return nil
		})
	}
}
