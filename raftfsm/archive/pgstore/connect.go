package pgstore

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/protocol/sqlstate"
)

// connectTimeout is the default of connect_timeout.
const connectTimeout = 10 * time.Second

// closeTimeout limits the orderly shutdown of a connection.
const closeTimeout = 100 * time.Millisecond

// conn is a connection to one server. One goroutine uses it at a time.
type conn struct {
	pg        *pgconn.PgConn
	user      string
	path      []string // Schemas of the search path.
	pathGiven bool     // The path comes from the connection string, not from the role.
	table     table    // Result of the last successful call of locate.
	origin    string   // SQL expression for table.history.
	unsynced  string   // Message of a warning in the last round trip that a standby may lack the commit.
	appends   bool     // The connection has stored a row, so a leader is using it.
	// prepared holds the statements that have been prepared, by their text. It is nil behind a pooler.
	prepared map[string]*pgconn.StatementDescription
}

func (c *conn) close() {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = c.pg.Close(ctx)
}

func (c *conn) pooled() bool { return c.prepared == nil }

// discard closes the connection within a transaction, which makes a pooler close its own connection to the server. The
// pooler could otherwise keep a demoted primary, although the address that it connects to has moved.
func (c *conn) discard(ctx context.Context) {
	_ = c.run(ctx, statement{sql: beginSQL}) // After an error, the next survey tries again.
	c.close()
}

// endpoint is one address of a host.
type endpoint struct {
	host
	address string // Equal to the name for a socket or an IP address.
}

// String returns the value of archive.Place.Server.
func (e endpoint) String() string {
	if e.address == e.host.Address {
		return e.host.String()
	}
	return e.host.String() + " (" + e.address + ")"
}

// endpointOf is the inverse of endpoint.String.
func (s *source) endpointOf(server string) (endpoint, error) {
	for _, h := range s.hosts {
		if server == h.String() {
			return endpoint{h, h.Address}, nil
		}
		if address, ok := strings.CutPrefix(server, h.String()+" ("); ok {
			return endpoint{h, strings.TrimSuffix(address, ")")}, nil
		}
	}

	return endpoint{}, fmt.Errorf("server %q is not in the archive's URL", server)
}

// resolve returns the addresses of a host, which can belong to different servers.
func (s *source) resolve(ctx context.Context, h host) (endpoints []endpoint, err error) {
	if h.IsSocket() {
		return []endpoint{{h, h.Address}}, nil
	}

	config, err := s.configFor(h)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, cmp.Or(config.ConnectTimeout, connectTimeout))
	defer cancel()

	addresses, err := config.LookupFunc(ctx, h.Address)
	for _, address := range addresses {
		endpoints = append(endpoints, endpoint{h, address})
	}

	return endpoints, explain(err)
}

// open connects to a server, and locates the table. The caller must close the connection, or put it in the pool.
func (s *source) open(ctx context.Context, server string) (*conn, error) {
	e, err := s.endpointOf(server)
	if err != nil {
		return nil, err
	}

	config, err := s.configFor(e.host)
	if err != nil {
		return nil, err
	}

	config.LookupFunc = func(context.Context, string) ([]string, error) { return []string{e.address}, nil }

	limited, cancel := context.WithTimeout(ctx, cmp.Or(config.ConnectTimeout, connectTimeout))
	defer cancel()

	c, err := s.connect(limited, e.host, config)
	if err != nil {
		return nil, onServer(server, err)
	}
	if err := c.locate(ctx); err != nil {
		c.close()
		return nil, onServer(server, err)
	}

	return c, nil
}

// connect connects to one server, which must be PostgreSQL. It also reads the role and its search path, detects a
// pooler, and sets conn.origin.
func (s *source) connect(ctx context.Context, h host, config *pgconn.Config) (_ *conn, err error) {
	c := &conn{path: s.path, pathGiven: s.path != nil}
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		// If the wait for a synchronous standby is canceled, COMMIT succeeds with a warning, which has no SQLSTATE of
		// its own. Other warnings, such as that of transaction ID wraparound, do not affect durability.
		if n.SeverityUnlocalized == "WARNING" && (n.File == "syncrep.c" || n.File == "") {
			c.unsynced = n.Message
		}
	}

	c.pg, err = pgconn.ConnectConfig(ctx, config)
	if err != nil {
		if p, invalid := s.params(); invalid == nil {
			err = p.ExplainLogin(h.Host, err)
		}

		e := sqlstate.From(explain(err))
		if e.Code == sqlstate.InvalidPassword && config.Password == "" {
			e.Hint = "No password was found. Check that the password file exists, that seqd can read it, " +
				"and that one of its lines matches."
		}
		return nil, e
	}

	var isSeqd bool
	err = c.query(ctx, statement{
		sql: `SELECT version(), current_user, current_setting('search_path'), pg_backend_pid()::int8`,
		each: func(v [][]byte) error {
			isSeqd = strings.Contains(string(v[0]), "(seqd)")
			c.user = string(v[1])
			if decodeInt(v[3]) == uint64(c.pg.PID()) { // A pooler announces a process ID of its own.
				c.prepared = map[string]*pgconn.StatementDescription{}
			}
			if !c.pathGiven {
				c.path = splitPath(string(v[2]))
			}
			return nil
		},
	})

	switch {
	case isSeqd:
		err = unsuitable("the server is seqd, not PostgreSQL").WithHint("Check the host and port in the URL.")
	case err == nil:
		err = c.chooseOrigin(ctx)
	}

	if err != nil {
		c.close()
		return nil, err
	}

	return c, nil
}

// These expressions need no privilege by default. The timeline in pg_control_checkpoint would lag behind a promotion.
const (
	systemSQL   = `(pg_control_system()).system_identifier`
	timelineSQL = `CASE WHEN pg_is_in_recovery() THEN '0' ELSE left(pg_walfile_name(pg_current_wal_lsn()), 8) END`
)

// chooseOrigin sets c.origin to as much as the server reveals. An administrator can revoke the functions, and some
// managed services lack them.
func (c *conn) chooseOrigin(ctx context.Context) error {
	for _, parts := range [][2]string{{systemSQL, timelineSQL}, {"0", timelineSQL}, {systemSQL, "0"}} {
		c.origin = "concat(" + parts[0] + ", ' ', " + parts[1] + ")"
		err := c.query(ctx, statement{sql: "SELECT " + c.origin})
		if err == nil || c.pg.IsClosed() {
			return err
		}
	}

	c.origin = "'0 0'"
	return nil
}
