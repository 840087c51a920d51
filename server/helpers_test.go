package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/eventloop"
	"seqd/protocol/sqlstate"
)

// testTimeout is how long a test waits for an expected event.
const testTimeout = 20 * time.Second

// handlerFunc adapts a function to the Handler interface.
type handlerFunc func(ctx context.Context, c *Client) error

func (f handlerFunc) Begin(c *Client) (Session, error) {
	ctx, end := context.WithCancelCause(context.Background())
	c.OnTerminate(func(cause *sqlstate.Error) { end(cause) })
	return sessionFunc(func() (bool, error) { return false, f(ctx, c) }), nil
}

// sessionFunc adapts a function to the Session interface.
type sessionFunc func() (bool, error)

func (f sessionFunc) Run() (bool, error) { return f() }

// nullSession answers every Query with the same two messages, so its cost is pure protocol overhead.
func nullSession(ctx context.Context, c *Client) error {
	greet(c)
	complete := &pgproto3.CommandComplete{CommandTag: []byte("SELECT 0")}
	ready := &pgproto3.ReadyForQuery{TxStatus: 'I'}
	for {
		if !c.Conn.InputWaiting() {
			if err := c.Conn.Flush(); err != nil {
				return err
			}
		}

		msg, err := c.Conn.Receive()
		if cause := context.Cause(ctx); cause != nil {
			return cause
		}
		if err != nil {
			return err
		}

		switch msg.(type) {
		case *pgproto3.Query:
			c.Conn.Send(complete)
			c.Conn.Send(ready)
		case *pgproto3.Terminate:
			return nil
		}
	}
}

func greet(c *Client) {
	c.Conn.Send(&pgproto3.BackendKeyData{ProcessID: c.PID, SecretKey: c.Secret})
	c.Conn.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
}

// running is a test server.
type running struct {
	*Server
	t      testing.TB
	addr   net.Addr   // nil if the server has no listener
	served chan error // receives the result of Serve
}

func start(t testing.TB, cfg Config) *running {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return startOn(t, cfg, eventloop.Listen(ln))
}

func startOn(t testing.TB, cfg Config, ln net.Listener) *running {
	t.Helper()
	r := startInMemory(t, cfg)
	r.addr = ln.Addr()
	r.served = make(chan error, 1)
	go func() { r.served <- r.Serve(ln) }()
	return r
}

// startInMemory starts a server without a listener. Its clients connect through pipes, so it can run in virtual time.
func startInMemory(t testing.TB, cfg Config) *running {
	t.Helper()

	if cfg.Handler == nil {
		cfg.Handler = handlerFunc(nullSession)
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}

	r := &running{Server: New(cfg), t: t}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
		defer cancel()
		if err := r.Shutdown(ctx); err != nil {
			t.Errorf("shutdown: %v", err)
		}
	})

	return r
}

// terminate ends a session as Shutdown does.
func (r *running) terminate(pid uint32) {
	r.t.Helper()
	r.registry.mu.Lock()
	c := r.registry.clients[pid]
	r.registry.mu.Unlock()

	if c == nil {
		r.t.Fatalf("no session has process ID %d", pid)
	}

	c.terminate(adminShutdown())
}

// peer is a low-level client that sends and receives individual messages.
type peer struct {
	t    testing.TB
	conn net.Conn
	*pgproto3.Frontend
}

func (r *running) open() (net.Conn, error) {
	if r.addr != nil {
		return net.Dial(r.addr.Network(), r.addr.String())
	}
	client, conn := net.Pipe()
	go r.ServeConn(conn)
	return client, nil
}

// dial connects and sends nothing.
func (r *running) dial() *peer {
	r.t.Helper()
	conn, err := r.open()
	if err != nil {
		r.t.Fatal(err)
	}

	r.t.Cleanup(func() { conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(testTimeout)); err != nil {
		r.t.Fatal(err)
	}

	return &peer{t: r.t, conn: conn, Frontend: pgproto3.NewFrontend(conn, conn)}
}

// connect connects and sends a startup packet.
func (r *running) connect(version uint32) *peer {
	r.t.Helper()
	p := r.dial()
	p.send(&pgproto3.StartupMessage{ProtocolVersion: version, Parameters: map[string]string{"user": "u"}})
	return p
}

// login connects and waits until the session is ready.
func (r *running) login(version uint32) (*peer, pgproto3.BackendKeyData) {
	r.t.Helper()
	p := r.connect(version)
	expect[*pgproto3.AuthenticationOk](p)
	key := *expect[*pgproto3.BackendKeyData](p)
	expect[*pgproto3.ReadyForQuery](p)
	return p, key
}

func (p *peer) send(m pgproto3.FrontendMessage) {
	p.t.Helper()
	p.Send(m)
	if err := p.Flush(); err != nil {
		p.t.Fatal(err)
	}
}

// expect receives a message of type M.
func expect[M pgproto3.BackendMessage](p *peer) M {
	p.t.Helper()
	msg, err := p.Receive()
	if err != nil {
		p.t.Fatal(err)
	}

	m, ok := msg.(M)
	if !ok {
		p.t.Fatalf("got %T %+v", msg, msg)
	}

	return m
}

// expectFatal expects a FATAL error, after which the server must close the connection.
func (p *peer) expectFatal(code, message string) {
	p.t.Helper()
	e := expect[*pgproto3.ErrorResponse](p)
	if e.SeverityUnlocalized != "FATAL" || e.Code != code || e.Message != message {
		p.t.Errorf("got %s %s %s, want FATAL %s %s", e.SeverityUnlocalized, e.Code, e.Message, code, message)
	}
	p.expectEnd()
}

// expectEnd expects the server to close the connection without sending anything more.
func (p *peer) expectEnd() {
	p.t.Helper()
	if n, err := p.conn.Read(make([]byte, 1)); n != 0 || !errors.Is(err, io.EOF) {
		p.t.Errorf("got %d bytes, %v; want EOF", n, err)
	}
}

// eventually polls until f returns true, and fails the test on timeout.
func eventually(t testing.TB, what string, f func() bool) {
	t.Helper()
	for deadline := time.Now().Add(testTimeout); !f(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("never: %s", what)
		}
	}
}

// wait receives from a channel, and fails the test on timeout.
func wait[T any](t testing.TB, ch <-chan T) T {
	t.Helper()

	select {
	case v := <-ch:
		return v
	case <-time.After(testTimeout):
		t.Fatal("timed out waiting on a channel")
		panic("unreachable")
	}
}
