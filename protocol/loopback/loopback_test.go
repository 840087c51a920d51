package loopback_test

import (
	"context"
	"errors"
	"io"
	"net"
	"runtime"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/otheruser"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/protocol/loopback"
)

// pair returns both ends of a TCP connection. The dial runs inside the function as, which may switch users.
func pair(t *testing.T, listen, dial string, as func(func())) (accepted, dialled net.Conn) {
	t.Helper()

	l, err := net.Listen("tcp", listen)
	if err != nil && dial == "::1" {
		testskip.Missing(t, testskip.IPv6, err)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	_, port, _ := net.SplitHostPort(l.Addr().String())
	as(func() { dialled, err = net.Dial("tcp", net.JoinHostPort(dial, port)) })
	if err != nil {
		t.Fatal(err)
	}
	if accepted, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = accepted.Close()
		_ = dialled.Close()
	})

	// macOS always lists a process's own sockets, so a miss there is a fault of the lookup.
	if _, err := loopback.Peer(soon(t), accepted); errors.Is(err, loopback.ErrHidden) && runtime.GOOS != "darwin" {
		testskip.Missing(t, testskip.Sockets, err)
	}

	return accepted, dialled
}

func soon(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func asSelf(f func()) { f() }

func TestPeer(t *testing.T) {
	for _, c := range [][2]string{{"127.0.0.1:0", "127.0.0.1"}, {"[::1]:0", "::1"}} {
		accepted, dialled := pair(t, c[0], c[1], asSelf)
		for name, conn := range map[string]net.Conn{"accepted": accepted, "dialled": dialled} {
			if u, err := loopback.Peer(soon(t), conn); u != loopback.Self() || err != nil {
				t.Errorf("%v, %s: user %d, %v", c, name, u, err)
			}
			if err := loopback.Trust(soon(t), conn); err != nil {
				t.Errorf("%v, %s: %v", c, name, err)
			}
		}
	}
}

// TestOtherUser checks that another user who dials is identified.
func TestOtherUser(t *testing.T) {
	as := func(f func()) { otheruser.Do(t, f) }
	for _, address := range [][2]string{{"127.0.0.1:0", "127.0.0.1"}, {"[::1]:0", "::1"}} {
		accepted, dialled := pair(t, address[0], address[1], as)
		var stranger *loopback.UntrustedError
		if err := loopback.Trust(soon(t), accepted); !errors.As(err, &stranger) || stranger.User != otheruser.Nobody {
			t.Errorf("Trust of a connection that another user dialed to %s returned %v, want an error that identifies the user",
				address[0], err)
		}
		if err := loopback.Trust(soon(t), dialled); err != nil {
			t.Errorf("Trust of the accepting side returned %v, want nil", err)
		}
	}
}

// TestOtherUserAccepts checks that the owner of a listener's end is unknown until the connection is accepted.
func TestOtherUserAccepts(t *testing.T) {
	// This skips the test where it cannot run.
	pair(t, "127.0.0.1:0", "127.0.0.1", func(f func()) { otheruser.Do(t, f) })

	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	dialled, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer dialled.Close()

	// The connection has not been accepted yet. The kernel shows it as root's, but its owner must be reported as
	// unknown.
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()

	if u, err := loopback.Peer(ctx, dialled); !errors.Is(err, loopback.ErrUnknown) {
		t.Errorf("Peer before Accept = %d, %v; want ErrUnknown", u, err)
	}

	otheruser.Do(t, func() {
		accepted, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = accepted.Close() })
	})

	if u, err := loopback.Peer(soon(t), dialled); u != otheruser.Nobody || err != nil {
		t.Errorf("Peer of a connection accepted by user nobody = %d, %v; want that user", u, err)
	}
}

// TestClosedPeer checks that a closed socket, which the kernel shows as root's, is never attributed to root. This
// matters because the data that it sent can still be read.
func TestClosedPeer(t *testing.T) {
	for name, end := range map[string]func(*net.TCPConn) error{
		"closed": func(c *net.TCPConn) error { return c.Close() },
		"reset": func(c *net.TCPConn) error {
			return errors.Join(c.SetLinger(0), c.Close())
		},
		"half closed": func(c *net.TCPConn) error { return c.CloseWrite() },
	} {
		accepted, dialled := pair(t, "127.0.0.1:0", "127.0.0.1", asSelf)
		if _, err := dialled.Write([]byte("remove a node")); err != nil {
			t.Fatal(err)
		}
		if err := end(dialled.(*net.TCPConn)); err != nil {
			t.Fatal(err)
		}

		if runtime.GOOS != "linux" { // Other kernels deliver loopback packets later.
			_ = accepted.SetDeadline(time.Now().Add(time.Minute))
			_, _ = io.Copy(io.Discard, accepted)
		}

		if u, err := loopback.Peer(soon(t), accepted); !errors.Is(err, loopback.ErrClosed) {
			t.Errorf("%s: user %d, %v", name, u, err)
		}
	}
}

func BenchmarkPeer(b *testing.B) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()

	dialled, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		b.Fatal(err)
	}
	defer dialled.Close()

	accepted, err := l.Accept()
	if err != nil {
		b.Fatal(err)
	}
	defer accepted.Close()

	for b.Loop() {
		if _, err := loopback.Peer(b.Context(), accepted); err != nil {
			b.Fatal(err)
		}
	}
}
