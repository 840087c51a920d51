package daemon

import (
	"context"
	"net"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/protocol/conninfo"
)

// inProcessConn is the server's end of an in-process connection, which the web console uses to run SQL. It needs no
// authentication, because the console has already authorized its user.
type inProcessConn struct {
	net.Conn
	from net.Addr // The browser's address.
}

// RemoteAddr implements net.Conn.
func (c *inProcessConn) RemoteAddr() net.Addr { return c.from }

// LocalAddr implements net.Conn.
func (c *inProcessConn) LocalAddr() net.Addr { return c.from }

// consoleStatementTimeout is the statement_timeout of the console's queries, in milliseconds.
const consoleStatementTimeout = "1500"

// connectInProcess opens a read-only superuser session on this server, without a socket.
func (x *runningServer) connectInProcess(ctx context.Context, from net.Addr) (*pgx.Conn, error) {
	cfg, err := conninfo.InProcess(x.access.superuser(), x.access.database(), func() net.Conn {
		client, server := net.Pipe()
		go x.server.ServeConn(&inProcessConn{Conn: server, from: from})
		return client
	})
	if err != nil {
		return nil, err
	}

	cfg.DefaultQueryExecMode = pgx.QueryExecModeExec
	cfg.RuntimeParams = conninfo.Unlogged(map[string]string{
		"application_name": "seqd console", "default_transaction_read_only": "on", "search_path": "pg_catalog",
		"statement_timeout": consoleStatementTimeout,
	})

	return pgx.ConnectConfig(ctx, cfg)
}

// closeInProcess closes a console connection, waiting at most one second.
func closeInProcess(conn *pgx.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = conn.Close(ctx) // The session was read-only, so an error loses nothing.
}
