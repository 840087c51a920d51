package peer

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// slowNet is a network in virtual time on which each connection carries rate bytes per second.
type slowNet struct {
	rate     float64
	still    atomic.Bool // If set, no data gets through.
	listener chan net.Conn
	closed   chan struct{}
}

func newSlowNet(rate float64) *slowNet {
	return &slowNet{rate: rate, listener: make(chan net.Conn), closed: make(chan struct{})}
}

func (n *slowNet) Listen(string) (net.Listener, error) { return n, nil }

func (n *slowNet) Close() error {
	close(n.closed)
	return nil
}

func (n *slowNet) Addr() net.Addr { return address("slow") }

func (n *slowNet) Accept() (net.Conn, error) {
	select {
	case c := <-n.listener:
		return c, nil
	case <-n.closed:
		return nil, net.ErrClosed
	}
}

func (n *slowNet) DialContext(context.Context, string) (net.Conn, error) {
	near, far := net.Pipe()
	n.listener <- slowConn{far, n}
	return slowConn{near, n}, nil
}

type slowConn struct {
	net.Conn
	net *slowNet
}

func (c slowConn) Write(b []byte) (written int, err error) {
	for len(b) > 0 && err == nil {
		var n int
		piece := b[:min(len(b), 1000)]
		if c.net.still.Load() && len(b) > 1000 {
			piece = nil
			time.Sleep(time.Second)
		}

		n, err = c.Conn.Write(piece)
		time.Sleep(time.Duration(float64(n) / c.net.rate * 1e9))
		written += n
		b = b[n:]
	}

	return written, err
}

// slowPair returns two transports on a slowNet. Only b listens.
func slowPair(t *testing.T, n *slowNet) (a, b *Transport) {
	t.Helper()

	b = listen(t, node("b"), func(c *Config) { c.Network = n })
	a, err := Dialer(Config{Network: n, Identity: func() Identity { return node("a") }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.Close() })

	return a, b
}

func raftOver(t *testing.T, p *Transport, timeout time.Duration) *raft.NetworkTransport {
	r := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:          p.RaftLayer(),
		MaxPool:         3,
		Timeout:         timeout,
		MaxRPCsInFlight: 1,
		Logger:          hclog.NewNullLogger(),
	})
	t.Cleanup(func() { _ = r.Close() })
	return r
}

// TestLongEntryOnASlowLink checks that an entry arrives even if it takes twenty times raft's timeout, and that the
// timeout still applies when there is no progress.
func TestLongEntryOnASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSlowNet(100_000)
		a, b := slowPair(t, n)
		from := raftOver(t, a, 1500*time.Millisecond)
		to := raftOver(t, b, 1500*time.Millisecond)
		got := make(chan []byte, 1)

		go func() {
			for {
				select {
				case rpc := <-to.Consumer():
					got <- rpc.Command.(*raft.AppendEntriesRequest).Entries[0].Data
					rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
				case <-t.Context().Done():
					return
				}
			}
		}()

		long := bytes.Repeat([]byte("entry "), 500_000)
		send := func(data []byte) error {
			return from.AppendEntries("b", RaftTarget("b", "slow"),
				&raft.AppendEntriesRequest{Entries: []*raft.Log{{Data: data}}}, &raft.AppendEntriesResponse{})
		}

		began := time.Now()
		if err := send(long); err != nil {
			t.Fatalf("after %v: %v", time.Since(began), err)
		}
		if !bytes.Equal(<-got, long) {
			t.Error("the received entry differs from the sent entry")
		}

		n.still.Store(true)
		began = time.Now()
		if err := send(long); err == nil || time.Since(began) > 10*time.Second {
			t.Errorf("on a stalled link, send returned after %v with %v, want an error within 10 s",
				time.Since(began), err)
		}
	})
}

// TestLongCallOnASlowLink checks that a large request and its reply arrive even if they take longer than deadAfter,
// and that they do not delay small requests.
func TestLongCallOnASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := slowPair(t, newSlowNet(100_000))
		b.Handle(StreamRPC, echo)
		c := a.Client("slow", StreamRPC)
		long := bytes.Repeat([]byte("request "), 250_000)
		answered := make(chan error, 1)
		began := time.Now()

		go func() {
			reply, err := c.Call(t.Context(), kindEcho, long)
			if err == nil && !bytes.Equal(reply, long) {
				err = errors.New("another answer")
			}
			answered <- err
		}()

		time.Sleep(5 * time.Second)
		short := time.Now()
		_, err := c.Call(t.Context(), kindEcho, []byte("short"))
		if err != nil || time.Since(short) > 100*time.Millisecond {
			t.Errorf("a short request took %v while a long request was in flight: %v", time.Since(short), err)
		}
		if err := <-answered; err != nil || time.Since(began) < 2*deadAfter {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}
