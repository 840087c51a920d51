package peer

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/otheruser"
	"seqd/protocol/loopback"
)

// TestOtherUsers checks that another OS user is refused on every stream, regardless of the identity in the preface,
// and receives the reason.
func TestOtherUsers(t *testing.T) {
	seen := make(chan error, 1)
	a := listen(t, node("a"), func(c *Config) { c.OnRefusedUser = func(_ string, why error) { seen <- why } })
	a.Handle(StreamRPC, echo)
	a.Handle(StreamAdmin, echo)
	_ = a.RaftLayer()

	for who, id := range map[string]Identity{"a command": {}, "a member": node("b"), "a node that joins": {"", "b"}} {
		b := listen(t, id)
		for _, s := range []StreamType{StreamRaft, StreamRPC, StreamAdmin} {
			var conn net.Conn
			var err error
			otheruser.Do(t, func() { conn, _, err = b.handshake(a.Addr(), s, testTimeout) })

			if err == nil {
				_ = conn.Close()
			}

			var no *Refused
			if !errors.As(err, &no) || !strings.Contains(no.Reason, "not for user "+otheruser.Nobody.String()) ||
				!strings.Contains(no.Reason, "--cluster-cert") {
				t.Errorf("%s, %s: %v", who, s, err)
			}

			var stranger *loopback.UntrustedError
			if why := <-seen; !errors.As(why, &stranger) || stranger.User != otheruser.Nobody {
				t.Errorf("%s, %s: got %v, want an error that identifies the other user", who, s, why)
			}
		}
	}
}

// TestOtherUsersCannotBlockThePort checks that another OS user's idle connections do not use up the handshake
// slots.
func TestOtherUsersCannotBlockThePort(t *testing.T) {
	const many = handshakesMax + maxRefusals
	seen := make(chan error, many)
	a := listen(t, node("a"), func(c *Config) { c.OnRefusedUser = func(_ string, why error) { seen <- why } })
	a.Handle(StreamRPC, echo)

	otheruser.Do(t, func() {
		for range many {
			conn, err := net.Dial("tcp", a.Addr())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = conn.Close() })
		}
	})

	for range handshakesMax {
		<-seen
	}

	if _, err := listen(t, node("b")).Client(a.Addr(), StreamRPC).Call(soon(t), kindEcho, nil); err != nil {
		t.Error(err)
	}
}

// TestTakenPort checks that a node sends nothing to a port that another OS user has bound. A tool that runs as root
// does connect, and learns who the user is.
func TestTakenPort(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	addr := l.Addr().String()

	// answered accepts a connection from d as the other user, and returns the data received before it closed.
	answered := func(d *Transport) (told string, err error) {
		done := make(chan struct{})
		go func() {
			defer close(done)
			var conn net.Conn
			conn, _, err = d.handshake(addr, StreamAdmin, testTimeout)
			if err == nil {
				_ = conn.Close()
			}
		}()

		var conn net.Conn
		otheruser.Do(t, func() {
			var failed error // err belongs to the other goroutine.
			conn, failed = l.Accept()
			if failed != nil {
				t.Fatal(failed)
			}
		})
		defer conn.Close()

		if d.config.OnOtherUser != nil {
			b, _ := appendOK(nil, node("x"))
			_, _ = conn.Write(b)
		}

		b, _ := io.ReadAll(conn)
		<-done
		return string(b), err
	}

	b := listen(t, node("b"))
	if told, err := answered(b); told != "" || err == nil ||
		!strings.Contains(err.Error(), "the node runs as user "+otheruser.Nobody.String()) {
		t.Errorf("the node sent %q to another user's port, with error %v; want nothing sent and an error about the user", told, err)
	}

	var met []loopback.User
	tool, err := Dialer(Config{
		Identity:    func() Identity { return Identity{} },
		OnOtherUser: func(u loopback.User) { met = append(met, u) },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer tool.Close()

	if _, err := answered(tool); err != nil || len(met) != 1 || met[0] != otheruser.Nobody {
		t.Errorf("root's command: %v, met %v", err, met)
	}
}

// TestNothingIsSentBeforeAccept checks that nothing is sent on a connection that has not been accepted, because its
// owner is not known yet.
func TestNothingIsSentBeforeAccept(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	b := listen(t, node("b"))
	ctx, cancel := context.WithCancel(soon(t))

	raw, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()

	cancel()
	err = b.checkListener(ctx, raw, l.Addr().String())
	if err == nil || !strings.Contains(err.Error(), "the node is hung") {
		t.Error(err)
	}

	_ = l.Close()
}
