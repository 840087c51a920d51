package peer

import (
	"errors"
	"io"
	"testing"
	"time"
)

// TestClosingRaftLayerClosesItsConnections matters because hashicorp/raft would keep reading from them.
func TestClosingRaftLayerClosesItsConnections(t *testing.T) {
	a, b := listen(t, node("a")), listen(t, node("b"))
	b.RaftLayer()

	conn, err := a.RaftLayer().Dial(target(b), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	_, err = b.RaftLayer().Accept()
	if err := errors.Join(err, b.RaftLayer().Close(), conn.SetDeadline(time.Now().Add(20*time.Second))); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("reading from a closed layer returned %v, want EOF", err)
	}
}
