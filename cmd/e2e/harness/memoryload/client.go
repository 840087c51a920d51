package memoryload

import (
	"context"
	"fmt"
	"net"

	"github.com/jackc/pgx/v5/pgproto3"
)

// serverError is an ErrorResponse.
type serverError struct{ severity, code, message string }

func (e *serverError) Error() string { return fmt.Sprintf("%s %s: %s", e.severity, e.code, e.message) }

// client is a connection that discards the results of its statements.
type client struct {
	conn     net.Conn
	frontend *pgproto3.Frontend
	status   byte // Transaction status of the last ReadyForQuery.
	stop     func() bool
}

// connect logs in without a password. The connection is closed when ctx is done.
func connect(ctx context.Context, addr, user string) (*client, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}

	c := &client{conn: conn, frontend: pgproto3.NewFrontend(conn, conn)}
	c.stop = context.AfterFunc(ctx, func() { _ = conn.Close() })

	err = c.exchange(&pgproto3.StartupMessage{
		ProtocolVersion: pgproto3.ProtocolVersion30,
		Parameters:      map[string]string{"user": user, "database": "postgres"},
	})
	if err != nil {
		c.close()
		return nil, err
	}

	return c, nil
}

func (c *client) close() {
	c.stop()
	_ = c.conn.Close()
}

func (c *client) query(sql string) error { return c.exchange(&pgproto3.Query{String: sql}) }

// exchange sends messages and reads the response up to ReadyForQuery. It returns the first error.
func (c *client) exchange(messages ...pgproto3.FrontendMessage) error {
	for _, m := range messages {
		c.frontend.Send(m)
	}

	// If the write fails, the server has closed the connection, but its FATAL error may still be readable.
	_ = c.frontend.Flush()
	var first error
	for {
		m, err := c.frontend.Receive()
		if err != nil {
			return err
		}

		switch m := m.(type) {
		case *pgproto3.ErrorResponse:
			e := &serverError{m.Severity, m.Code, m.Message}
			if m.Severity == "FATAL" {
				return e
			}
			if first == nil {
				first = e
			}
		case *pgproto3.ReadyForQuery:
			c.status = m.TxStatus
			return first
		}
	}
}
