package daemon

import (
	"context"
	"net"
	"time"

	"github.com/jackc/pgx/v5"
)

// inside is the server's end of a connection that has never left this process. The console asks SQL by it.
// Who asks has proved that he may see everything, so access lets it in.
type inside struct {
	net.Conn
	from net.Addr // the browser
}

// RemoteAddr implements net.Conn.
func (c *inside) RemoteAddr() net.Addr { return c.from }

// LocalAddr implements net.Conn.
func (c *inside) LocalAddr() net.Addr { return c.from }

// insideTimeout bounds each statement of the console, in milliseconds.
const insideTimeout = "1500"

// connectInside connects to this server as a superuser, without a socket, to read.
func (x *watched) connectInside(ctx context.Context, from net.Addr) (*pgx.Conn, error) {
	// What variables and files of the environment add to this is replaced below.
	cfg, err := pgx.ParseConfig("host=127.0.0.1 port=1 user=x password=x dbname=x sslmode=disable")
	if err != nil {
		return nil, err
	}
	cfg.User, cfg.Password, cfg.Database = x.access.superuser(), "", x.access.database()
	cfg.Fallbacks, cfg.ValidateConnect, cfg.AfterConnect = nil, nil, nil
	cfg.RequireAuth, cfg.ChannelBinding = "", "disable"
	cfg.DefaultQueryExecMode = pgx.QueryExecModeExec
	cfg.RuntimeParams = map[string]string{
		"application_name": "seqd console", "default_transaction_read_only": "on", "search_path": "pg_catalog",
		"statement_timeout": insideTimeout, "log_statement": "none", "log_min_duration_statement": "-1",
	}
	cfg.LookupFunc = func(context.Context, string) ([]string, error) { return []string{"127.0.0.1"}, nil }
	cfg.DialFunc = func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go x.server.ServeConn(&inside{Conn: server, from: from})
		return client, nil
	}
	return pgx.ConnectConfig(ctx, cfg)
}

// closeInside ends a connection. Its session must not outlive the look for long.
func closeInside(conn *pgx.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = conn.Close(ctx) // it was only read from
}
