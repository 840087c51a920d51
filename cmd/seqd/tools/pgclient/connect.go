package pgclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/seqd/tools/pgsql"
	"seqd/protocol/conninfo"
	"seqd/protocol/connstring"
)

// connectTimeout is the connection timeout if the connection string does not set connect_timeout.
const connectTimeout = 10 * time.Second

// defaultApplication is the application_name if the connection string sets none.
const defaultApplication = "seqd"

// Connect connects the way psql does: dsn is a libpq connection string, and missing parameters come from the PG*
// environment variables, the service file and .pgpass.
func Connect(ctx context.Context, dsn string) (*Conn, error) {
	return ConnectAs(ctx, dsn, defaultApplication)
}

// ConnectAs is like Connect, with another default for application_name.
func ConnectAs(ctx context.Context, dsn, application string) (*Conn, error) {
	p, err := parseDSN(dsn)
	if err != nil {
		return nil, err
	}
	return connect(ctx, p, application, unchanged)
}

// ConnectPrimary is like Connect, but skips standbys if the connection string also lists a primary, and does not set
// target_session_attrs. Unlike connectWritable, it accepts a role whose transactions are read-only by default.
func ConnectPrimary(ctx context.Context, dsn string) (*Conn, error) {
	p, err := parseDSN(dsn)
	if err != nil {
		return nil, err
	}
	return connectPreferring(ctx, p, unchanged, pgconn.ValidateConnectTargetSessionAttrsPrimary, true)
}

// adjustment changes the configuration for a host before it is used.
type adjustment func(*pgx.ConnConfig)

func unchanged(*pgx.ConnConfig) {}

// connectWritable is like Connect, but target_session_attrs defaults to read-write, which skips the seqd nodes that
// cannot serve. If no host is writable and orReadOnly is set, it accepts a read-only one: reads may still work there,
// and the server's own errors explain the problem.
func connectWritable(ctx context.Context, p *conninfo.Params, adjust adjustment, orReadOnly bool) (*Conn, error) {
	return connectPreferring(ctx, p, adjust, pgconn.ValidateConnectTargetSessionAttrsReadWrite, orReadOnly)
}

// connectPreferring uses validate unless the user has set target_session_attrs. If that rejects a host and finds no
// other, orAny makes it accept the first one.
func connectPreferring(
	ctx context.Context, p *conninfo.Params, adjust adjustment, validate pgconn.ValidateConnectFunc, orAny bool,
) (*Conn, error) {
	if p.TargetSessionAttrs() != "" {
		return connect(ctx, p, defaultApplication, adjust)
	}

	rejected := false
	conn, err := connect(ctx, p, defaultApplication, func(cfg *pgx.ConnConfig) {
		adjust(cfg)
		cfg.ValidateConnect = func(ctx context.Context, c *pgconn.PgConn) error {
			err := validate(ctx, c)
			rejected = rejected || errors.Is(err, pgconn.ErrReadOnlyConnection) ||
				errors.Is(err, pgconn.ErrStandbyConnection)
			return err
		}
	})

	if err != nil && rejected && orAny {
		return connect(ctx, p, defaultApplication, adjust)
	}

	return conn, err
}

func connect(ctx context.Context, p *conninfo.Params, application string, adjust adjustment) (*Conn, error) {
	if name, set := p.Settings["application_name"]; set {
		application = connstring.Name(name) // Other sessions can read it.
	}

	var timeout time.Duration
	conn, host, err := p.Connect(ctx, func(cfg *pgx.ConnConfig) {
		adjust(cfg)
		timeout = cmp.Or(cfg.ConnectTimeout, connectTimeout)
		cfg.ConnectTimeout = timeout
		cfg.RuntimeParams["application_name"] = application
		cfg.RuntimeParams["client_encoding"] = "UTF8"
		cfg.OnNotice = keepNotice
		cfg.DefaultQueryExecMode = pgx.QueryExecModeExec // A connection pooler may not support prepared statements.
	})

	if err == nil && conn.PgConn().ParameterStatus("server_encoding") == "SQL_ASCII" {
		// An SQL_ASCII database can store arbitrary bytes. With a UTF8 client encoding, the server would fail on
		// any result that is not valid UTF-8. Reconnect and request the bytes unconverted.
		cfg := conn.Config()
		(&Conn{conn: conn}).Close()
		cfg.RuntimeParams["client_encoding"] = "SQL_ASCII"
		conn, err = pgx.ConnectConfig(ctx, cfg)
	}

	if errors.Is(err, conninfo.ErrMySQLServer) {
		return nil, fmt.Errorf("%s: %w", pgsql.Printable(placeOf(p.Show(host))), err)
	}
	if err != nil {
		text := pgsql.Printable(connectError(p.Show(host), timeout, err).Error())
		if HasCode(err, "3D000") { // invalid_catalog_name
			return nil, NoDatabaseError(text)
		}
		return nil, errors.New(text)
	}

	return &Conn{conn: conn}, nil
}

// NoDatabaseError means that the server has refused a connection because the database does not exist.
type NoDatabaseError string

// Error implements error.
func (e NoDatabaseError) Error() string { return string(e) }

// DatabaseOf returns the name of the database to which a connection string leads.
func DatabaseOf(dsn string) (string, error) {
	p, err := parseDSN(dsn)
	if err != nil {
		return "", err
	}
	return p.Database, nil
}

// keepNotice stores the notices that NotGranted and Warnings return.
func keepNotice(c *pgconn.PgConn, n *pgconn.Notice) {
	if n.Code == notGranted {
		c.CustomData()[notGranted] = pgsql.Printable(n.Message)
	} else if list, _ := c.CustomData()[warnings].([]string); n.SeverityUnlocalized == "WARNING" &&
		len(list) < maxWarnings {
		c.CustomData()[warnings] = append(list, pgsql.Printable(strings.TrimSpace(n.Message+". "+n.Hint)))
	}
}

// notGranted is the SQLSTATE of the warning privilege_not_granted. A GRANT by a role without the grant option
// succeeds with this warning and has no effect.
const notGranted = "01007"

// NotGranted returns an error if a GRANT on conn has had no effect since the previous call. PostgreSQL reports that
// only as a warning.
func NotGranted(conn *Conn) error {
	data := conn.conn.PgConn().CustomData()
	defer delete(data, notGranted)
	if message, ok := data[notGranted]; ok {
		return fmt.Errorf("%s", message)
	}
	return nil
}

// A connection keeps up to maxWarnings of the server's warnings in its custom data, under the key warnings.
const (
	warnings    = "warnings"
	maxWarnings = 10
)

// Warnings returns the printable warnings that the server has sent since the previous call.
func (c *Conn) Warnings() []string {
	data := c.conn.PgConn().CustomData()
	defer delete(data, warnings)
	list, _ := data[warnings].([]string)
	return list
}

// LoginAdvice returns the text to append to an error with which a server has refused a login, or "". seqd says there
// who needs a password, and how to log in.
func LoginAdvice(err error) string {
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok && strings.HasPrefix(pg.Code, "28") && pg.Hint != "" {
		return ". " + strings.TrimSpace(pg.Detail+" "+pg.Hint)
	}
	return ""
}

// connectError condenses a connection error to one line. If the server rejected the connection, the line contains
// the server's message.
func connectError(shown connstring.Shown, timeout time.Duration, err error) error {
	place := placeOf(shown)
	if pg := (*pgconn.PgError)(nil); errors.As(err, &pg) {
		text := fmt.Sprintf("%s: %s: %s (SQLSTATE %s)", place, pg.Severity, shown.Hide(pg.Message), pg.Code)
		if pg.Code == "57P03" && pg.Detail != "" { // cannot_connect_now; seqd's detail has the cause and the remedy.
			text += ": " + strings.TrimSuffix(shown.Hide(pg.Detail), ".")
		}
		return errors.New(text + shown.Hide(LoginAdvice(pg)))
	}

	text := shown.Hide(err.Error())
	switch {
	case pgconn.Timeout(err):
		return fmt.Errorf("%s: connection timed out after %v", place, timeout)
	case conninfo.IsOtherProtocol(text):
		return fmt.Errorf("%s: the server does not speak the PostgreSQL protocol; check the host and port", place)
	}

	// pgx lists every address that it tried; keep the last reason.
	for _, before := range []string{"`: ", "\n", "dial error: ", "): "} {
		if i := strings.LastIndex(text, before); i >= 0 {
			text = text[i+len(before):]
		}
	}

	return fmt.Errorf("%s: %s", place, strings.TrimSpace(text))
}

func placeOf(shown connstring.Shown) string {
	return shown.Database + " on " + net.JoinHostPort(shown.Host, shown.Port)
}

// ConnectLabeled is like Connect, but also returns the name of the database for metrics, even after an error. That
// label is like Where, but always names the first host, so that a failover or an outage does not start a new time
// series. It is "" if dsn is invalid, or if its host may be part of a password.
func ConnectLabeled(ctx context.Context, dsn string) (conn *Conn, label string, err error) {
	p, err := parseDSN(dsn)
	if err != nil {
		return nil, "", err
	}

	conn, err = connect(ctx, p, defaultApplication, unchanged)
	return conn, labelOf(p), err
}

func labelOf(p *conninfo.Params) string {
	shown := p.Show(p.Hosts[0])
	if shown.Host == connstring.Hidden {
		return ""
	}

	return pgsql.Printable(placeOf(shown))
}

// Where returns a printable name for the database of conn, such as "shop on db1:5432". It names the host that has
// answered.
func Where(conn *Conn) string {
	return pgsql.Printable(connstring.Name(conn.Database())) + " on " + conn.Address()
}

// Database returns the name of the database in the connection string.
func (c *Conn) Database() string { return c.conn.Config().Database }

// Address returns the host and port of the server.
func (c *Conn) Address() string {
	cfg := c.conn.Config()
	return net.JoinHostPort(pgsql.Printable(connstring.Name(cfg.Host)), strconv.Itoa(int(cfg.Port)))
}
