package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"runtime/debug"
	"time"

	"seqd/protocol/eventloop"
	"seqd/protocol/sqlstate"
	"seqd/protocol/wire"
	"seqd/server/sql/parser"
)

// connection serves one client from startup until it disconnects. It has no goroutine while the session is waiting
// for input or has parked a statement; see package eventloop.
type connection struct {
	*Server
	conn    *wire.Conn
	client  *Client       // nil until the client is authenticated and registered
	session Session       // nil until the session has started
	ended   chan struct{} // closed when the connection ends; may be nil
	again   func()        // the method value c.serve, cached to avoid allocating a closure for each request
}

// open authenticates the client, starts its session and serves its first requests.
func (c *connection) open(l *login) {
	err := c.begin(l)
	if c.session == nil {
		c.finish(err)
		return
	}

	c.again = c.serve
	if c.run() {
		c.serve()
	}
}

// readBurst limits the consecutive reads from one client on the event loop's goroutine. After that many reads, the
// connection continues on its own goroutine, so that a client that never stops sending cannot starve other clients.
const readBurst = 8

// serve runs the session until it has no more input, has parked a statement or has ended.
func (c *connection) serve() {
	for n := 0; c.conn.Next(c.again); n++ {
		if n == readBurst {
			c.conn.HandOff()
		}
		if !c.run() || (c.conn.Ready() && c.suspend()) {
			return
		}
	}
}

// suspend gives up the connection if its session has parked a statement, and reports whether it did.
func (c *connection) suspend() bool {
	s, ok := c.session.(Parker)
	return ok && s.Parked() && c.conn.NetConn().(*eventloop.Conn).Suspend(c.again)
}

// begin authenticates the client and sets c.session. After a cancel request, c.session is nil even without an error.
func (c *connection) begin(l *login) (err error) {
	defer c.recoverPanic(c.conn, &err)

	err = c.handshake(l)
	if c.client == nil || err != nil {
		return err
	}

	c.log.Debug("session started", "client", origin(c.conn), "pid", c.client.PID,
		"user", c.client.Startup.User, "database", c.client.Startup.Database)
	c.idleGC.count(1)

	if err := c.conn.SetReadDeadline(time.Time{}); err != nil {
		return err
	}

	session, err := c.cfg.Handler.Begin(c.client)
	if err != nil {
		return err
	}

	c.session = session
	if d, ok := session.(Drainer); ok {
		c.client.setDrainer(d)
	}

	c.client.Startup = nil // Free the packet. The session has copied the values that it needs.
	return nil
}

// run lets the session process its input and reports whether the session is still open. If it is not, run closes
// the connection.
func (c *connection) run() bool {
	waits, err := c.runSession()
	if !waits {
		c.finish(err)
	}
	return waits
}

func (c *connection) runSession() (waits bool, err error) {
	defer c.recoverPanic(c.conn, &err)
	return c.session.Run()
}

// finish unregisters the client and closes the connection. The error is the reason; see closeConn.
func (c *connection) finish(err error) {
	if c.client != nil {
		c.log.Debug("session ended", "pid", c.client.PID, "error", err)
		c.registry.remove(c.client)
	}

	c.closeConn(c.conn, err)
	if c.ended != nil {
		close(c.ended)
	}

	c.sockets.Add(-1)
	c.conns.Done()
}

// recoverPanic converts a panic to an error, so that a bug terminates one session rather than the whole server. It
// must be deferred.
func (s *Server) recoverPanic(conn *wire.Conn, err *error) {
	if p := recover(); p != nil {
		s.log.Error("panic in a session", "client", origin(conn),
			"panic", parser.HideInMessage(fmt.Sprint(p)), "stack", string(debug.Stack()))
		*err = sqlstate.Fatalf(sqlstate.InternalError, "terminating connection due to an internal error")
	}
}

// refusal wraps the reason for refusing a client. It marks the error as already logged, so that closeConn logs it
// only at debug level.
type refusal struct{ error }

func (r *refusal) Unwrap() error { return r.error }

// closeConn logs err and closes the connection. If err is a *sqlstate.Error, closeConn first sends it to the client
// as FATAL. Nothing is sent if the session has already sent a FATAL error, or if err wraps wire.ErrHangup.
func (s *Server) closeConn(conn *wire.Conn, err error) {
	var e *sqlstate.Error
	switch {
	case err == nil, errors.Is(err, io.EOF), errors.Is(err, net.ErrClosed):
		// The connection has closed normally.

	case errors.As(err, &e):
		s.logEnded(conn, err, e.Message)
		if !errors.Is(err, wire.ErrHangup) && !conn.SentFatal() {
			fatal := *e
			fatal.Severity = sqlstate.SeverityFatal
			_ = conn.SendError(&fatal) // SendError can fail only for a notice
		}

	default:
		s.log.Debug("connection failed", "client", origin(conn), "error", err)
	}

	if err := conn.Hangup(); err != nil && !errors.Is(err, net.ErrClosed) {
		s.log.Debug("client disconnected before the final message was sent", "client", origin(conn), "error", err)
	}
}

// logEnded logs the error that has ended a connection. Errors that wrap wire.ErrHangup are throttled by the client's
// host and the given message.
func (s *Server) logEnded(conn *wire.Conn, err error, message string) {
	level := slog.LevelInfo
	if _, ok := errors.AsType[*refusal](err); ok {
		level = slog.LevelDebug
	}

	attrs := []any{"client", origin(conn), "error", parser.HideInMessage(err.Error())}
	times := 1
	if errors.Is(err, wire.ErrHangup) {
		host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
		times = s.badStartups.Due([2]string{host, message}, time.Now())
	}

	if times > 1 {
		attrs = append(attrs, "times", times)
	}
	if times > 0 {
		s.log.Log(context.Background(), level, "connection ended", attrs...)
	}
}
