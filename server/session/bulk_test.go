package session

import (
	"bytes"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/server/sql/budget"
)

// The node has one slot for long-running statements. A COPY must not hold it while it waits for its client.
func TestStalledCopyReleasesTimeSlice(t *testing.T) {
	node := budget.NewNode(1<<30, 1<<30, 2)
	s := openBudgeted(t, newMemory(), nil, node, 1)
	s.send(simple("CREATE TABLE t (a text)"))

	s.c.onEnd = func() error {
		// Enter calls the function once to notify the session, and again if it has to wait.
		calls := 0
		stopped := make(chan struct{})
		close(stopped)

		other := node.NewTimeSlice(func() <-chan struct{} {
			calls++
			return stopped
		})

		other.Enter()
		if calls > 1 {
			t.Error("another statement has to wait for the COPY")
		}

		other.Leave()
		s.c.in = []pgproto3.FrontendMessage{&pgproto3.CopyDone{}}
		return nil
	}

	s.send(simple("COPY t FROM STDIN"), &pgproto3.CopyData{Data: bytes.Repeat([]byte("x"), 4<<20)})
}
