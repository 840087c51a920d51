package server

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/ports"
	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/protocol/sqlstate"
)

const (
	v30 = pgproto3.ProtocolVersion30
	v32 = pgproto3.ProtocolVersion32
)

func TestSession(t *testing.T) {
	s := start(t, Config{})
	for version, secretLen := range map[uint32]int{v30: 4, v32: 32} {
		p, key := s.login(version)
		if key.ProcessID == 0 || int32(key.ProcessID) < 0 || len(key.SecretKey) != secretLen {
			t.Errorf("version %#x: process ID %d, key of %d bytes", version, key.ProcessID, len(key.SecretKey))
		}

		p.send(&pgproto3.Query{String: "select 1"})
		expect[*pgproto3.CommandComplete](p)
		expect[*pgproto3.ReadyForQuery](p)

		if n := s.Stats().Sessions; n != 1 {
			t.Errorf("%d sessions, want 1", n)
		}

		p.send(&pgproto3.Terminate{})
		p.expectEnd()
		eventually(t, "no session", func() bool { return s.Stats() == Stats{Accepted: s.Stats().Accepted} })
	}

	if n := s.Stats().Accepted; n != 2 {
		t.Errorf("%d accepted, want 2", n)
	}
}

func TestUnixSocket(t *testing.T) {
	ln, err := net.Listen("unix", filepath.Join(ports.SocketDir(t), ".s.PGSQL.1"))
	if err != nil {
		t.Fatal(err)
	}

	var log bytes.Buffer
	s := startOn(t,
		Config{Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))}, ln)
	s.login(v30)

	if err := s.Shutdown(t.Context()); err != nil { // after Shutdown, nothing else writes to the log
		t.Fatal(err)
	}
	if !strings.Contains(log.String(), "client=[local]") {
		t.Errorf("the server log does not contain client=[local]:\n%s", log.String())
	}
}

func TestCancelRequest(t *testing.T) {
	canceled := make(chan uint32, 10)
	s := start(t, Config{Handler: handlerFunc(func(ctx context.Context, c *Client) error {
		c.OnCancel(func() { canceled <- c.PID })
		return nullSession(ctx, c)
	})})

	_, other := s.login(v30)
	_, key := s.login(v32)
	zeros := make([]byte, 32)
	for name, request := range map[string]*pgproto3.CancelRequest{
		"a wrong key":          {ProcessID: key.ProcessID, SecretKey: zeros},
		"the key's beginning":  {ProcessID: key.ProcessID, SecretKey: key.SecretKey[:4]},
		"the key and more":     {ProcessID: key.ProcessID, SecretKey: append(slices.Clone(key.SecretKey), 0)},
		"another's process ID": {ProcessID: other.ProcessID, SecretKey: key.SecretKey},
		"an unused process ID": {ProcessID: max(key.ProcessID, other.ProcessID) + 1,
			SecretKey: key.SecretKey},
		"an empty session's process ID":  {ProcessID: 0, SecretKey: zeros},
		"a negative process ID's number": {ProcessID: 1 << 31, SecretKey: zeros},
	} {
		p := s.dial()
		p.send(request)
		p.expectEnd()
		if len(canceled) != 0 {
			t.Fatalf("%s canceled %d", name, <-canceled)
		}
	}

	p := s.dial()
	p.send(&pgproto3.CancelRequest{ProcessID: key.ProcessID, SecretKey: key.SecretKey})
	p.expectEnd()

	// libpq relies on the cancel request having been processed by the time the connection closes.
	if len(canceled) != 1 || <-canceled != key.ProcessID {
		t.Error("a cancel request with the correct key did not cancel the session")
	}
}

func TestMaxConnections(t *testing.T) {
	canceled := make(chan struct{}, 1)
	s := start(t, Config{
		MaxConnections: 2,
		Handler: handlerFunc(func(ctx context.Context, c *Client) error {
			c.OnCancel(func() { canceled <- struct{}{} })
			return nullSession(ctx, c)
		}),
	})

	first, key := s.login(v30)
	s.login(v30)
	s.connect(v30).expectFatal("53300", "sorry, too many clients already")
	p := s.dial()
	p.send(&pgproto3.CancelRequest{ProcessID: key.ProcessID, SecretKey: key.SecretKey})
	p.expectEnd()
	wait(t, canceled)
	first.conn.Close()
	eventually(t, "room for another", func() bool { return s.Stats().Sessions == 1 })
	s.login(v30)
}

func TestReservedConnections(t *testing.T) {
	classes := map[string]Class{"app": Ordinary, "root": Superuser, "console": Internal}
	s := start(t, Config{
		MaxConnections:      2,
		ReservedConnections: 1,
		Classify:            func(c *Client) Class { return classes[c.Startup.User] },
	})
	as := func(user string) *peer {
		p := s.dial()
		p.send(&pgproto3.StartupMessage{ProtocolVersion: v30, Parameters: map[string]string{"user": user}})
		return p
	}

	var open []*peer
	admit := func(users ...string) {
		for _, user := range users {
			open = append(open, as(user))
			expect[*pgproto3.AuthenticationOk](open[len(open)-1])
		}
	}

	admit("console", "app", "app")
	as("app").expectFatal("53300", "remaining connection slots are reserved for non-replication superuser connections")
	admit("root", "console")

	for _, user := range []string{"root", "app"} {
		as(user).expectFatal("53300", "sorry, too many clients already")
	}

	open[0].conn.Close()
	eventually(t, "the console has left", func() bool { return s.Stats().Sessions == 4 })
	as("root").expectFatal("53300", "sorry, too many clients already")
	open[1].conn.Close()
	eventually(t, "a client has left", func() bool { return s.Stats().Sessions == 3 })
	admit("root")
}

// TestPending checks that silent connections are evicted, oldest first, to make room for clients that log in.
func TestPending(t *testing.T) {
	s := start(t, Config{MaxPending: 2})
	var idle []*peer
	for i := range 2 {
		idle = append(idle, s.dial())
		eventually(t, "it is counted", func() bool { return s.Stats().Pending == i+1 })
	}

	s.login(v30)
	idle[0].expectFatal("53300", "too many clients are logging in")
	idle[1].send(&pgproto3.StartupMessage{ProtocolVersion: v30, Parameters: map[string]string{"user": "u"}})
	expect[*pgproto3.AuthenticationOk](idle[1])
}

// TestAuthTimeout checks that the timeout closes a connection whose startup packet is missing or incomplete.
func TestAuthTimeout(t *testing.T) {
	s := start(t, Config{AuthTimeout: 30 * time.Millisecond})
	s.dial().expectEnd()
	dripping := s.dial()
	if _, err := dripping.conn.Write([]byte{0, 0, 0}); err != nil {
		t.Fatal(err)
	}

	// If the timeout expires before the server has read the bytes, the kernel resets the connection.
	if n, err := dripping.conn.Read(make([]byte, 1)); n != 0 || (err != io.EOF && !errors.Is(err, syscall.ECONNRESET)) {
		t.Errorf("got %d bytes, %v; want a closed connection", n, err)
	}
}

// TestAuthTimeoutSparesSessions checks that the timeout does not affect a client that has logged in.
func TestAuthTimeoutSparesSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, Config{AuthTimeout: time.Second})
		p, _ := s.login(v30)
		s.dial().expectEnd()
		dripping := s.dial()
		if _, err := dripping.conn.Write([]byte{0, 0, 0}); err != nil {
			t.Fatal(err)
		}

		dripping.expectEnd()
		p.send(&pgproto3.Query{})
		expect[*pgproto3.CommandComplete](p)
	})
}

// passwordAuth asks for the password "secret".
type passwordAuth struct{ Trust }

func (passwordAuth) Authenticate(ctx context.Context, c *Client) error {
	c.Conn.Send(&pgproto3.AuthenticationCleartextPassword{})
	if err := c.Conn.Flush(); err != nil {
		return err
	}

	msg, err := c.Conn.ReceivePassword(pgproto3.AuthTypeCleartextPassword)
	if err != nil {
		return err
	}
	if msg.(*pgproto3.PasswordMessage).Password != "secret" {
		return sqlstate.New(sqlstate.InvalidPassword, `password authentication failed for user "u"`)
	}

	return ctx.Err()
}

func TestAuthenticator(t *testing.T) {
	s := start(t, Config{Authenticator: passwordAuth{}})
	login := func(m pgproto3.FrontendMessage) *peer {
		p := s.connect(v30)
		expect[*pgproto3.AuthenticationCleartextPassword](p)
		p.send(m)
		return p
	}

	expect[*pgproto3.AuthenticationOk](login(&pgproto3.PasswordMessage{Password: "secret"}))
	login(&pgproto3.PasswordMessage{Password: "x"}).expectFatal("28P01", `password authentication failed for user "u"`)
	login(&pgproto3.Query{String: "select 1"}).expectFatal("08P01", "expected password response, got message type 81")

	// Like PostgreSQL, the server closes the connection without a message when authentication times out.
	synctest.Test(t, func(t *testing.T) {
		p := startInMemory(t, Config{Authenticator: passwordAuth{}, AuthTimeout: time.Second}).connect(v30)
		expect[*pgproto3.AuthenticationCleartextPassword](p)
		p.expectEnd()
	})
}

// TestShutdown checks that Shutdown ends connections in every state: idle, busy and not yet authenticated.
func TestShutdown(t *testing.T) {
	const message = "terminating connection due to administrator command"
	inStatement := make(chan struct{})
	s := start(t, Config{Handler: handlerFunc(func(ctx context.Context, c *Client) error {
		if len(c.Secret) == 4 { // protocol 3.0
			return nullSession(ctx, c)
		}

		greet(c)
		if err := c.Conn.Flush(); err != nil {
			return err
		}

		close(inStatement)
		<-ctx.Done()
		return context.Cause(ctx)
	})})

	idle, _ := s.login(v30)
	busy, _ := s.login(v32)
	wait(t, inStatement)
	silent := s.dial()
	eventually(t, "it is counted", func() bool { return s.Stats().Pending == 1 })

	down := make(chan error)
	go func() { down <- s.Shutdown(context.Background()) }()
	idle.expectFatal("57P01", message)
	busy.expectFatal("57P01", message)
	silent.expectEnd()

	if err := wait(t, down); err != nil {
		t.Errorf("Shutdown: %v", err)
	}
	if err := wait(t, s.served); !errors.Is(err, ErrServerClosed) {
		t.Errorf("Serve: %v", err)
	}
	if conn, err := net.Dial("tcp", s.addr.String()); err == nil {
		conn.Close()
		t.Error("a connection was accepted after Shutdown")
	}

	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Serve(ln); !errors.Is(err, ErrServerClosed) {
		t.Errorf("Serve after Shutdown: %v", err)
	}
}

// stuckSession is a Drainer whose statement runs until the session is terminated.
type stuckSession struct {
	c          *Client
	drained    atomic.Bool
	terminated chan *sqlstate.Error
}

func (s *stuckSession) Begin(c *Client) (Session, error) {
	s.c = c
	c.OnTerminate(func(cause *sqlstate.Error) { s.terminated <- cause })
	return s, nil
}

func (s *stuckSession) Drain() { s.drained.Store(true) }

func (s *stuckSession) Run() (bool, error) {
	greet(s.c)
	if err := s.c.Conn.Flush(); err != nil {
		return false, err
	}
	s.c.Conn.HandOff()
	return false, <-s.terminated
}

// TestShutdownDrainsFirst checks that Shutdown interrupts a statement, but only after drainTimeout.
func TestShutdownDrainsFirst(t *testing.T) {
	t.Parallel()

	session := &stuckSession{terminated: make(chan *sqlstate.Error, 1)}
	s := start(t, Config{Handler: session})
	p, _ := s.login(v30)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	began := time.Now()
	if err := s.Shutdown(ctx); err != nil || !session.drained.Load() || time.Since(began) < drainTimeout {
		t.Errorf("Shutdown returned %v after %v; the session was drained: %v",
			err, time.Since(began), session.drained.Load())
	}

	p.expectFatal("57P01", "terminating connection due to administrator command")
}

// TestShutdownForces checks that Shutdown closes the connection of a session that ignores termination.
func TestShutdownForces(t *testing.T) {
	s := start(t, Config{Handler: handlerFunc(func(_ context.Context, c *Client) error {
		greet(c)
		if err := c.Conn.Flush(); err != nil {
			return err
		}

		c.OnTerminate(func(*sqlstate.Error) {}) // ignore the request
		for {
			if _, err := c.Conn.Receive(); errors.Is(err, net.ErrClosed) {
				return err
			}
			time.Sleep(time.Millisecond)
		}
	})})

	p, _ := s.login(v30)
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
	defer cancel()

	if err := s.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Shutdown: %v", err)
	}

	p.expectEnd()
	if err := s.Shutdown(context.Background()); err != nil {
		t.Errorf("Shutdown once more: %v", err)
	}
}

func TestTerminate(t *testing.T) {
	causes := make(chan *sqlstate.Error, 2)
	s := start(t, Config{Handler: handlerFunc(func(ctx context.Context, c *Client) error {
		ctx, end := context.WithCancelCause(ctx)
		defer end(nil)

		c.OnTerminate(func(cause *sqlstate.Error) {
			causes <- cause
			end(cause)
		})

		err := nullSession(ctx, c)
		// A callback registered after termination is still called.
		c.OnTerminate(func(cause *sqlstate.Error) { causes <- cause })
		return err
	})})

	p, key := s.login(v30)
	bystander, _ := s.login(v30)
	s.terminate(key.ProcessID)
	p.expectFatal("57P01", "terminating connection due to administrator command")

	for range 2 {
		if cause := wait(t, causes); cause.Code != sqlstate.AdminShutdown {
			t.Errorf("cause %v", cause)
		}
	}

	bystander.send(&pgproto3.Query{})
	expect[*pgproto3.CommandComplete](bystander)
}

// TestSessionErrors checks what the client receives for each kind of error that a session returns.
func TestSessionErrors(t *testing.T) {
	refusal := sqlstate.New(sqlstate.InvalidCatalogName, "no such database")
	tests := []struct {
		name  string
		serve func(c *Client) error
		code  string // empty if the connection closes without an error message
		text  string
	}{
		{"nothing", func(*Client) error { return nil }, "", ""},
		{"end of input", func(*Client) error { return io.EOF }, "", ""},
		{"an error of ours", func(*Client) error { return refusal }, "3D000", "no such database"},
		{"said already", func(c *Client) error {
			c.Conn.SendError(sqlstate.Fatalf(sqlstate.IdleSessionTimeout, "said by the session"))
			return refusal
		}, "57P05", "said by the session"},
		{"an error of the network", func(*Client) error { return errors.New("reset") }, "", ""},
		{"a panic", func(*Client) error { panic("boom") }, "XX000", "terminating connection due to an internal error"},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var log bytes.Buffer
			s := start(t, Config{
				Logger:  slog.New(slog.NewTextHandler(&log, nil)),
				Handler: handlerFunc(func(_ context.Context, c *Client) error { return tt.serve(c) }),
			})

			p := s.connect(v30)
			expect[*pgproto3.AuthenticationOk](p)

			if tt.code == "" {
				p.expectEnd()
			} else {
				p.expectFatal(tt.code, tt.text)
			}

			if err := s.Shutdown(context.Background()); err != nil { // wait until the log is complete
				t.Fatal(err)
			}
			if tt.name == "a panic" && !strings.Contains(log.String(), "TestSessionErrors") {
				t.Errorf("no stack in the log: %s", log.String())
			}
		})
	}
}
