package loopback

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testskip"
)

// watched is a context that counts the calls of Done, each of which announces a scan or a wait.
type watched struct {
	context.Context
	calls int
}

func (w *watched) Done() <-chan struct{} {
	w.calls++
	return w.Context.Done()
}

// connected returns both ends of a new loopback connection. The function prepare gets the client's socket first.
func connected(t *testing.T, prepare func(fd int) error) (client *net.TCPConn, accepted net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	defer l.Close()

	dialer := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) (failed error) {
		err := raw.Control(func(fd uintptr) { failed = prepare(int(fd)) })
		return errors.Join(err, failed)
	}}
	conn, err := dialer.Dial("tcp", l.Addr().String())
	if errors.Is(err, syscall.EPERM) {
		testskip.Missing(t, testskip.Sockets, err)
	}
	must.OK(t, err)
	t.Cleanup(func() { _ = conn.Close() })

	accepted, err = l.Accept()
	must.OK(t, err)
	t.Cleanup(func() { _ = accepted.Close() })

	return conn.(*net.TCPConn), accepted
}

// TestResetNeedsNoScan checks that a client cannot make the server scan all connections by resetting its own.
func TestResetNeedsNoScan(t *testing.T) {
	client, accepted := connected(t, func(int) error { return nil })
	must.OK(t, errors.Join(client.SetLinger(0), client.Close()))
	if _, err := accepted.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Fatalf("read: got %v, want a reset", err)
	}

	ctx := &watched{Context: t.Context()}
	if _, err := Peer(ctx, accepted); !errors.Is(err, ErrClosed) || ctx.calls > 0 {
		t.Errorf("got %v after %d scans, want ErrClosed at once", err, ctx.calls)
	}
}

// TestScanIsAnnounced uses a socket that is bound to an interface, which only a scan finds.
func TestScanIsAnnounced(t *testing.T) {
	_, accepted := connected(t, func(fd int) error { return syscall.BindToDevice(fd, "lo") })
	ctx := &watched{Context: t.Context()}
	if u, err := Peer(ctx, accepted); err != nil || u != Self() || ctx.calls == 0 {
		t.Errorf("got %v, %v after %d calls of Done; want this user, and a call", u, err, ctx.calls)
	}
}
