package peer

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func target(t *Transport) raft.ServerAddress {
	return RaftTarget(raft.ServerID(t.config.Identity().NodeID), raft.ServerAddress(t.Addr()))
}

// TestRaftRequestReachesOnlyItsMember dials a node under its own ID and under another, with and without an idle
// connection to its address.
func TestRaftRequestReachesOnlyItsMember(t *testing.T) {
	for id, want := range map[raft.ServerID]string{"b@x": "request", "c": "r"} {
		for _, idle := range []bool{false, true} {
			a, b := listen(t, node("a")), listen(t, node("b@x"))
			from, to := a.RaftLayer().(*raftLayer), b.RaftLayer()
			received := make(chan string, 1)

			go func() {
				for conn, err := to.Accept(); err == nil; conn, err = to.Accept() {
					if data, _ := io.ReadAll(conn); len(data) > 0 {
						received <- string(data)
					}
				}
			}()

			if idle {
				from.spares.reserveDials(b.Addr())
				from.spares.put(b.Addr(), from.dialSpare(b.Addr()))
			}

			conn, err := from.Dial(RaftTarget(id, raft.ServerAddress(b.Addr())), testTimeout)
			if err != nil {
				t.Fatal(err)
			}

			_, err = conn.Write([]byte("request"))
			_ = conn.Close()

			select {
			case got := <-received:
				if got != want || errors.As(err, new(*Refused)) != (id == "c") {
					t.Errorf("dialed as %q (idle connection: %v): received %q, error %v", id, idle, got, err)
				}
			case <-time.After(testTimeout):
				t.Fatal("nothing arrived")
			}
		}
	}
}
