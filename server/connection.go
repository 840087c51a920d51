package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"runtime/debug"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/protocol/wire"
)

// connection serves one client, from start-up to the end. While the session waits for its client,
// no goroutine belongs to it; see eventloop.
type connection struct {
	*Server
	conn    *wire.Conn
	client  *Client       // nil until the client is authenticated
	session Session       // nil until the session has begun
	ended   chan struct{} // closed when the connection is over; nil: nobody waits for that
	again   func()        // serve, made only once because a func costs an allocation
}

// open serves the client from the beginning.
func (c *connection) open(l *login) {
	if err := c.begin(l); c.session == nil {
		c.over(err)
		return
	}
	c.again = c.serve
	if c.run() {
		c.serve()
	}
}

// turnReads is how often the input of one client is read in a row. Then a goroutine of its own goes on,
// so that nobody waits for a client that always has more.
const turnReads = 8

// serve goes on with the session when there is something to do, until it waits again, or is over.
func (c *connection) serve() {
	for n := 0; c.conn.Next(c.again); n++ {
		if n == turnReads {
			c.conn.PassOn()
		}
		if !c.run() {
			return
		}
	}
}

func (c *connection) begin(l *login) (err error) {
	defer c.rescue(c.conn, &err)
	if c.client, err = c.welcome(l); c.client == nil || err != nil {
		return err
	}
	c.log.Debug("session begins", "client", origin(c.conn), "pid", c.client.PID,
		"user", c.client.Startup.User, "database", c.client.Startup.Database)
	c.settling.count(1)
	if err := c.conn.SetReadDeadline(time.Time{}); err != nil {
		return err
	}
	session, err := c.cfg.Handler.Begin(c.client)
	if err == nil {
		c.session = session
		c.client.Startup = nil // the session has what it needs of it
	}
	return err
}

// run lets the session work, and tells whether it goes on.
func (c *connection) run() bool {
	waits, err := c.runSession()
	if !waits {
		c.over(err)
	}
	return waits
}

func (c *connection) runSession() (waits bool, err error) {
	defer c.rescue(c.conn, &err)
	return c.session.Run()
}

func (c *connection) over(err error) {
	if c.client != nil {
		c.log.Debug("session ended", "pid", c.client.PID, "error", err)
		c.registry.remove(c.client)
	}
	c.farewell(c.conn, err)
	if c.ended != nil {
		close(c.ended)
	}
	c.sockets.Add(-1)
	c.conns.Done()
}

// rescue turns a panic into an error, so that a bug ends one session and not the server.
func (s *Server) rescue(conn *wire.Conn, err *error) {
	if p := recover(); p != nil {
		s.log.Error("panic in a session", "client", origin(conn), "panic", p, "stack", string(debug.Stack()))
		*err = sqlstate.Fatalf(sqlstate.InternalError, "the session ended by an internal error")
	}
}

// refusal wraps an error that has been logged already.
type refusal struct{ error }

func (r *refusal) Unwrap() error { return r.error }

func (s *Server) cancelRequest(conn *wire.Conn, request *wire.CancelRequest) {
	if client := s.registry.authorize(request.ProcessID, request.SecretKey); client != nil {
		client.cancel()
		return
	}
	s.log.Info("cancel request with a wrong process ID or key", "client", origin(conn), "pid", request.ProcessID)
}

// farewell closes the connection. Before, it sends the client the reason, unless the session has
// done so, or the client must not know.
func (s *Server) farewell(conn *wire.Conn, err error) {
	var e *sqlstate.Error
	switch {
	case err == nil, errors.Is(err, io.EOF), errors.Is(err, net.ErrClosed):
	case errors.As(err, &e):
		level := slog.LevelInfo
		if r := (*refusal)(nil); errors.As(err, &r) {
			level = slog.LevelDebug
		}
		hangup := errors.Is(err, wire.ErrHangup)
		attrs := []any{"client", origin(conn), "error", err}
		times := 1
		if hangup {
			host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
			if times = s.strange.Due([2]string{host, e.Message}, time.Now()); times > 1 {
				attrs = append(attrs, "times", times)
			}
		}
		if times > 0 {
			s.log.Log(context.Background(), level, "connection ended", attrs...)
		}
		if !hangup && !conn.SaidFarewell() {
			fatal := *e
			fatal.Severity = sqlstate.SeverityFatal
			_ = conn.SendError(&fatal) // no error, since it is no notice
		}
	default:
		s.log.Debug("connection failed", "client", origin(conn), "error", err)
	}
	if err := conn.Hangup(); err != nil && !errors.Is(err, net.ErrClosed) {
		s.log.Debug("client left before its last message", "client", origin(conn), "error", err)
	}
}
