package session_test

import (
	"io"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/wireclient"
	"seqd/server/session"
	"seqd/server/session/sessiontest"
)

// testServer is a server in the test process whose backend is a probe.
type testServer struct {
	*sessiontest.Server
	*probe
}

func startServer(t *testing.T) testServer {
	t.Helper()

	p := newProbe(t)
	s := startWrapped(t, func(b session.Backend) session.Backend {
		p.Backend = b
		return p
	})
	t.Cleanup(p.answerAll) // It runs before the server is closed.

	return testServer{s, p}
}

// startWrapped starts a server with the backend that wrap returns, and closes it when the test ends.
func startWrapped(t *testing.T, wrap func(session.Backend) session.Backend) *sessiontest.Server {
	t.Helper()

	logger := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	s, err := sessiontest.StartWrapped(logger, wrap)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Errorf("stopping the server: %v", err)
		}
	})

	return s
}

// messages is a group of messages that a client sends in one write.
type messages = []pgproto3.FrontendMessage

func query(sql string) messages { return messages{&pgproto3.Query{String: sql}} }

// client is a session of the superuser. The test fails unless a request is answered within wireclient.Timeout.
type client struct {
	t        *testing.T
	conn     net.Conn
	frontend *pgproto3.Frontend
	key      pgproto3.BackendKeyData
	awaited  int    // Number of ReadyForQuery messages that the server still has to send.
	status   byte   // Transaction status in the last ReadyForQuery.
	failed   bool   // The current transaction has had an error.
	counts   counts // What the session has done so far.
}

// counts holds the numbers that the server's statistics report.
type counts struct{ statements, values, commits, rollbacks uint64 }

func connect(t *testing.T, addr string) *client {
	t.Helper()
	conn, err := net.DialTimeout("tcp", addr, wireclient.Timeout)
	if err != nil {
		t.Fatal(err)
	}
	return logIn(t, conn)
}

func logIn(t *testing.T, conn net.Conn) *client {
	t.Helper()
	return logInTo(t, conn, "postgres")
}

func logInTo(t *testing.T, conn net.Conn, database string) *client {
	t.Helper()

	t.Cleanup(func() { _ = conn.Close() })

	c := &client{t: t, conn: conn, frontend: pgproto3.NewFrontend(conn, conn), awaited: 1}
	parameters := map[string]string{"user": "postgres", "database": database}
	c.must(messages{&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersion30, Parameters: parameters}})
	c.counts = counts{}

	return c
}

// response is the server's response to a group of messages.
type response struct {
	fields  []string // The fields of all rows.
	other   []string // Command tags, notices and COPY data.
	code    string   // SQLSTATE of the first error, or "".
	message string   // Message of the first error.
}

// start sends messages without waiting for the response.
func (c *client) start(in messages) {
	c.t.Helper()
	for _, m := range in {
		switch m.(type) {
		case *pgproto3.Query:
			c.counts.statements++
			c.awaited++
		case *pgproto3.Sync:
			c.awaited++
		}
		c.frontend.Send(m)
	}

	_ = c.conn.SetDeadline(time.Now().Add(wireclient.Timeout)) // If this fails, so does Flush.
	if err := c.frontend.Flush(); err != nil {
		c.t.Fatal(err)
	}
}

// finish waits for the response to all messages that have been sent.
func (c *client) finish() response {
	c.t.Helper()
	return c.finishAllBut(0)
}

// finishAllBut waits until only the last n Query or Sync messages are unanswered, or the server closes the session.
func (c *client) finishAllBut(n int) (r response) {
	c.t.Helper()

	for c.awaited > n {
		m, err := c.frontend.Receive()
		if err != nil {
			c.t.Fatalf("the response is incomplete after %+v: %v", r, err)
		}

		switch m := m.(type) {
		case *pgproto3.BackendKeyData:
			c.key = pgproto3.BackendKeyData{ProcessID: m.ProcessID, SecretKey: slices.Clone(m.SecretKey)}
		case *pgproto3.BindComplete: // The Execute message that follows is not skipped.
			c.counts.statements++
		case *pgproto3.DataRow:
			for _, v := range m.Values {
				r.fields = append(r.fields, string(v))
			}
		case *pgproto3.CommandComplete:
			r.other = append(r.other, string(m.CommandTag))
		case *pgproto3.NoticeResponse:
			r.other = append(r.other, m.Message)
		case *pgproto3.CopyData:
			r.other = append(r.other, string(m.Data))
		case *pgproto3.ErrorResponse:
			c.failed = true
			if r.code == "" {
				r.code = m.Code
				r.message = m.Message
			}
			if m.Severity == "FATAL" {
				return r
			}
		case *pgproto3.ReadyForQuery:
			c.awaited--
			c.noteStatus(m.TxStatus)
		}
	}

	return r
}

// noteStatus records the status of a ReadyForQuery message, and counts the transaction that it ends.
func (c *client) noteStatus(status byte) {
	c.status = status
	switch {
	case status != 'I':
	case c.failed:
		c.counts.rollbacks++
	default:
		c.counts.commits++
	}

	c.failed = status == 'E'
}

func (c *client) ask(in messages) response {
	c.t.Helper()
	c.start(in)
	return c.finish()
}

// must returns the fields of the response, and fails the test if there is an error.
func (c *client) must(in messages) []string {
	c.t.Helper()
	r := c.ask(in)
	if r.code != "" {
		c.t.Fatalf("%+v: %s %s", in[0], r.code, r.message)
	}
	return r.fields
}

func (c *client) exec(sql string) []string {
	c.t.Helper()
	return c.must(query(sql))
}

// terminate closes the session, and waits until the server has done so too.
func (c *client) terminate() {
	c.t.Helper()
	c.start(messages{&pgproto3.Terminate{}})
	if _, err := io.Copy(io.Discard, c.conn); err != nil {
		c.t.Fatalf("the server did not close the connection: %v", err)
	}
}

// cancel sends a cancel request for a session.
func (s testServer) cancel(c *client) {
	c.t.Helper()
	if err := wireclient.Cancel(s.Addr(), c.key.ProcessID, c.key.SecretKey); err != nil {
		c.t.Fatal(err)
	}
}

// eventually polls until a condition holds.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(wireclient.Timeout); !holds(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}
