package peer

import (
	"io"
	"net"
	"testing"
	"time"
)

// TestExitIsObserved checks both signs of a process that has exited, with and without TLS.
func TestExitIsObserved(t *testing.T) {
	ca := newAuthority(t)
	for name, option := range map[string]func(*Config){"plain": func(*Config) {}, "TLS": withTLS(ca.config(t))} {
		t.Run(name, func(t *testing.T) {
			leader := listen(t, node("leader"), option)
			follower := listen(t, node("follower"), option)
			leader.Handle(StreamAdmin, echo)
			var incoming []net.Conn
			for layer := follower.RaftLayer(); len(incoming) < 2; {
				if _, err := leader.RaftLayer().Dial(target(follower), testTimeout); err != nil {
					t.Fatal(err)
				}
				conn, err := layer.Accept()
				if err != nil {
					t.Fatal(err)
				}
				incoming = append(incoming, conn)
			}

			if connected, _ := leader.RaftConnected("follower"); connected {
				t.Error("RaftConnected counts an outgoing connection")
			}
			if connected, _ := follower.RaftConnected("other"); connected {
				t.Error("RaftConnected counts another node's connection")
			}
			if follower.Refuses(leader.Addr(), testTimeout) {
				t.Error("a running node refuses connections")
			}

			_ = leader.Close()

			for i, conn := range incoming {
				connected, closed := follower.RaftConnected("leader")
				if !connected {
					t.Fatalf("disconnected after %d of 2 connections have closed", i)
				}

				_, _ = io.Copy(io.Discard, conn) // The raft library also reads to the end and then closes.
				_ = conn.Close()

				select {
				case <-closed:
				default:
					t.Error("no notification of a closed connection")
				}
			}

			if connected, _ := follower.RaftConnected("leader"); connected {
				t.Error("still connected")
			}
			if !follower.Refuses(leader.Addr(), testTimeout) {
				t.Error("a closed port does not refuse connections")
			}
		})
	}
}

// TestOverloadIsNoRefusal checks that a listener whose process does not accept connections, or closes them at once,
// does not look like a process that has exited.
func TestOverloadIsNoRefusal(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	a := listen(t, node("a"))
	if a.Refuses(l.Addr().String(), 20*time.Millisecond) {
		t.Error("a connection that is not accepted counts as refused")
	}

	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_ = conn.Close()
		}
	}()

	if a.Refuses(l.Addr().String(), testTimeout) {
		t.Error("a connection that is accepted and closed counts as refused")
	}
}
