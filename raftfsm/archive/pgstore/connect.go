package pgstore

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/protocol/sqlstate"
)

const (
	// connectTimeout is the default of connect_timeout.
	connectTimeout = 10 * time.Second
	// headStart is the time after which the next host is tried while earlier ones have not answered.
	headStart = 500 * time.Millisecond
)

// conn is a connection to a primary. One goroutine uses it at a time.
type conn struct {
	pg        *pgconn.PgConn
	user      string
	path      []string // Schemas of the search path.
	pathGiven bool     // The path comes from the connection string, not from the role.
	table     table    // Result of the last successful call of locate.
	warning   string   // Message of a WARNING in the last round trip.
	// prepared holds the statements that have been prepared, by their text. It is nil behind a pooler.
	prepared map[string]*pgconn.StatementDescription
}

func (c *conn) close() {
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	_ = c.pg.Close(ctx)
}

// open connects to the primary, and locates the table.
func (s *source) open(ctx context.Context) (*conn, error) {
	c, err := firstToConnect(ctx, s.hosts, func(ctx context.Context, h host) (*conn, error) {
		c, err := s.connectHost(ctx, h)
		if err != nil {
			e := sqlstate.From(err)
			e.Message = h.String() + ": " + e.Message
			return nil, e
		}
		return c, nil
	})
	if err != nil {
		return nil, err
	}
	if err := c.locate(ctx); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// connectHost tries all addresses of a host.
func (s *source) connectHost(ctx context.Context, h host) (*conn, error) {
	config, err := s.configFor(h)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(config.ConnectTimeout, connectTimeout))
	defer cancel()
	if h.isSocket() {
		return s.connect(ctx, config)
	}
	addresses, err := config.LookupFunc(ctx, h.name)
	if err != nil {
		return nil, explain(err)
	}
	return firstToConnect(ctx, addresses, func(ctx context.Context, address string) (*conn, error) {
		config := config.Copy()
		config.LookupFunc = func(context.Context, string) ([]string, error) { return []string{address}, nil }
		return s.connect(ctx, config)
	})
}

// connect connects to one server, which must be a PostgreSQL primary.
func (s *source) connect(ctx context.Context, config *pgconn.Config) (_ *conn, err error) {
	c := &conn{path: s.path, pathGiven: s.path != nil}
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if n.SeverityUnlocalized == "WARNING" {
			c.warning = n.Message
		}
	}
	if c.pg, err = pgconn.ConnectConfig(ctx, config); err != nil {
		e := sqlstate.From(explain(err))
		if e.Code == sqlstate.InvalidPassword && config.Password == "" {
			e.Hint = "No password was found. Check that the password file exists, that seqd can read it, and that one of its lines matches."
		}
		return nil, e
	}
	var isSeqd, isStandby bool
	err = c.run(ctx, statement{
		sql: `SELECT version(), pg_is_in_recovery(), current_user, current_setting('search_path'), pg_backend_pid()::int8`,
		each: func(v [][]byte) error {
			isSeqd, isStandby, c.user = strings.Contains(string(v[0]), "(seqd)"), decodeBool(v[1]), string(v[2])
			if decodeInt(v[4]) == uint64(c.pg.PID()) { // A pooler announces a process ID of its own.
				c.prepared = map[string]*pgconn.StatementDescription{}
			}
			if !c.pathGiven {
				c.path = splitPath(string(v[3]))
			}
			return nil
		},
	})
	switch {
	case isSeqd:
		err = unsuitable("the server is seqd, not PostgreSQL").WithHint("Check the host and port in the URL.")
	case isStandby:
		err = standbyError()
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// firstToConnect returns the first connection that succeeds. It tries the places in order, each as soon as the
// previous attempt has failed or used up its head start. A silent host thus delays the others only briefly, and a
// slow host still gets the whole timeout.
func firstToConnect[T any](ctx context.Context, places []T, connect func(context.Context, T) (*conn, error)) (*conn, error) {
	if len(places) == 1 {
		return connect(ctx, places[0])
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results, returned := make(chan *conn), make(chan struct{})
	defer close(returned)
	failures := make([]error, len(places))
	attempt := func(i int) {
		var c *conn
		c, failures[i] = connect(ctx, places[i])
		select {
		case results <- c:
		case <-returned:
			if c != nil {
				c.close()
			}
		}
	}
	for started, failed := 0, 0; failed < len(places); {
		var next <-chan time.Time
		if started < len(places) {
			go attempt(started)
			started++
			next = time.After(headStart)
		}
		select {
		case <-next:
		case c := <-results:
			if c != nil {
				return c, nil
			}
			failed++
		}
	}
	return nil, combine(failures)
}
