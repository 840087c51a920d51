//go:build linux

package server

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/wire"
)

// lazySession answers one Query per call to Run, and then waits for more input.
type lazySession struct {
	*Client
	runs chan int
	n    int
}

func (s *lazySession) Run() (idle bool, err error) {
	s.n++
	defer func() { s.runs <- s.n }()

	if s.n == 1 {
		greet(s.Client)
		return true, s.Conn.Flush()
	}

	switch msg, err := s.Conn.Receive(); msg := msg.(type) {
	case nil:
		if cause := s.cause; errors.Is(err, os.ErrDeadlineExceeded) && cause != nil {
			return false, cause
		}
		return false, err
	case *pgproto3.Query:
		if msg.String == "panic" {
			panic(msg.String)
		}
	}

	s.Conn.Send(&pgproto3.CommandComplete{CommandTag: []byte("SELECT 0")})
	s.Conn.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	return true, s.Conn.Flush()
}

type lazyHandler struct{ runs chan int }

func (h lazyHandler) Begin(c *Client) (Session, error) {
	return &lazySession{Client: c, runs: h.runs}, nil
}

// TestWaitingSessions checks that an idle session has no goroutine, resumes on the next message, and terminates
// normally.
func TestWaitingSessions(t *testing.T) {
	h := lazyHandler{make(chan int, 100)}
	s := start(t, Config{Handler: h})
	first, _ := s.login(v30)
	wait(t, h.runs)

	for n := 2; n < 10; n++ {
		eventually(t, "no goroutine of the session", func() bool {
			return !strings.Contains(goroutines(), "(*connection).serve")
		})
		first.send(&pgproto3.Query{String: "SELECT"})
		expect[*pgproto3.CommandComplete](first)
		expect[*pgproto3.ReadyForQuery](first)
		if got := wait(t, h.runs); got != n {
			t.Fatalf("run %d, want %d", got, n)
		}
	}

	first.send(&pgproto3.Query{String: "panic"})
	first.expectFatal("XX000", "terminating connection due to an internal error")
	gone, _ := s.login(v30)
	gone.conn.Close()
	eventually(t, "the end of who has left", func() bool { return s.Stats().Sessions == 0 })
	ended, key := s.login(v30)
	s.terminate(key.ProcessID)
	ended.expectFatal("57P01", "terminating connection due to administrator command")
	last, _ := s.login(v30)

	if err := s.Shutdown(context.Background()); err != nil {
		t.Fatal(err)
	}

	last.expectFatal("57P01", "terminating connection due to administrator command")
}

// A client that has connected but sent nothing must not have a goroutine.
func TestSilentClients(t *testing.T) {
	s := start(t, Config{})
	const silent = 50
	for range silent {
		s.dial()
	}

	eventually(t, "all are accepted", func() bool { return s.Stats().Pending == silent })
	eventually(t, "no goroutine of theirs", func() bool {
		return !strings.Contains(goroutines(), "(*connection).open")
	})
}

// When file descriptors run out, a connection whose startup packet has arrived but is still unread must not be
// evicted.
func TestOnlySilentClientsAreEvicted(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()

	p := newPending(10, slog.New(slog.DiscardHandler))
	connect := func() (*peer, *login) {
		client := (&running{t: t, addr: ln.Addr()}).dial()
		accepted, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		conn := wire.New(accepted, wire.Config{})
		t.Cleanup(func() { _ = conn.Hangup() })
		return client, p.add(conn)
	}

	client, eager := connect()
	_, silent := connect()
	client.send(&pgproto3.SSLRequest{})
	eventually(t, "the packet has arrived", eager.conn.PeerHasInput)
	p.makeRoom()
	p.makeRoom()

	if p.evicted(eager) || !p.evicted(silent) {
		t.Errorf("evicted: active client %v, silent client %v; want false, true", p.evicted(eager), p.evicted(silent))
	}
}

func goroutines() string {
	stacks := make([]byte, 1<<20)
	return string(stacks[:runtime.Stack(stacks, true)])
}
