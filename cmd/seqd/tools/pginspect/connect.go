package pginspect

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// connectTimeout is how long a server has to answer, unless the connection string says otherwise.
const connectTimeout = 10 * time.Second

// Connect connects as psql does: dsn is a connection string of libpq, and what it leaves open comes
// from the PG… variables, the service file and .pgpass. Names in the answers have their schema, and
// a policy for rows makes a query fail instead of hiding rows.
func Connect(ctx context.Context, dsn string) (*pgx.Conn, error) {
	if dsn != "" && !strings.Contains(dsn, "=") && !strings.Contains(dsn, "://") {
		dsn = "dbname='" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(dsn) + "'" // as psql takes it
	}
	cfg, err := pgx.ParseConfig(dsn)
	if err != nil {
		return nil, errors.New(withoutPassword(err))
	}
	if cfg.ConnectTimeout == 0 {
		cfg.ConnectTimeout = connectTimeout
	}
	if _, set := cfg.RuntimeParams["application_name"]; !set {
		cfg.RuntimeParams["application_name"] = "seqd"
	}
	cfg.OnNotice = func(c *pgconn.PgConn, n *pgconn.Notice) {
		if n.Code == notGranted {
			c.CustomData()[notGranted] = n.Message
		}
	}
	cfg.DefaultQueryExecMode = pgx.QueryExecModeExec // poolers between may know no prepared statements
	conn, err := pgx.ConnectConfig(ctx, cfg)
	if err != nil {
		return nil, refused(cfg, err)
	}
	for _, set := range []string{"SET search_path = ''", "SET row_security = off", "SET lock_timeout = '2s'"} {
		if _, err := conn.Exec(ctx, set); err != nil {
			_ = conn.Close(ctx)
			return nil, fmt.Errorf("%s: %w", where(cfg), err)
		}
	}
	return conn, nil
}

// notGranted is the SQLSTATE of a warning: a GRANT of somebody who may not grant that succeeds, and does nothing.
const notGranted = "01007"

// NotGranted returns the error that such a GRANT should have been, if there was one since it was last asked.
func NotGranted(conn *pgx.Conn) error {
	data := conn.PgConn().CustomData()
	defer delete(data, notGranted)
	if message, ok := data[notGranted]; ok {
		return fmt.Errorf("%s", message)
	}
	return nil
}

// refused says in a line why a server could not be reached: the server's own words, if it has
// answered.
func refused(cfg *pgx.ConnConfig, err error) error {
	if pg := (*pgconn.PgError)(nil); errors.As(err, &pg) {
		return fmt.Errorf("%s: %s: %s (SQLSTATE %s)", where(cfg), pg.Severity, pg.Message, pg.Code)
	}
	text := err.Error()
	switch {
	case pgconn.Timeout(err):
		return fmt.Errorf("%s: connection timed out after %v", where(cfg), cfg.ConnectTimeout)
	case strings.Contains(text, "invalid body length"):
		return fmt.Errorf("%s: the server does not speak the PostgreSQL protocol; check the host and port", where(cfg))
	}
	for _, before := range []string{"`: ", "\n", "dial error: ", "): "} { // pgx tells of every address that it has tried
		if i := strings.LastIndex(text, before); i >= 0 {
			text = text[i+len(before):]
		}
	}
	return fmt.Errorf("%s: %s", where(cfg), strings.TrimSpace(text))
}

// withoutPassword is what pgx says of a connection string that it can't read. It shows the string
// with the password left out where it understands that far, so only the reason behind it is safe.
func withoutPassword(err error) string {
	text := err.Error()
	if i := strings.LastIndex(text, "`: "); i >= 0 {
		text = text[i+3:]
	}
	return "invalid connection string: " + text
}

// where names a database as people do: shop on db1:5432.
func where(cfg *pgx.ConnConfig) string {
	return cfg.Database + " on " + net.JoinHostPort(cfg.Host, strconv.Itoa(int(cfg.Port)))
}

// Where names the database of a connection as people do: shop on db1:5432.
func Where(conn *pgx.Conn) string { return where(conn.Config()) }
