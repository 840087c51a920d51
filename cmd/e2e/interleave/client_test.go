package interleave

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// step is one SQL statement.
type step struct {
	kind    string // The name of the generator that produced it.
	sql     string
	query   bool          // It returns rows.
	objects []*object     // The sequences that it touches; nil if it can touch all.
	effect  func(*effect) // Tells the model what the statement has done, if it succeeds. It may be nil.
	// The effect also applies if the statement fails. The error of a commit replaces the last statement's result.
	lasting bool
}

// noteOutcome tells the generator whether the statement has succeeded.
func (s step) noteOutcome(succeeded bool) {
	for _, o := range s.objects {
		o.failures[s.kind]++
		if succeeded {
			delete(o.failures, s.kind)
		}
	}
}

// form is a way to send statements.
type form string

const (
	simple   form = "simple query"
	prepared form = "prepared statement"
	block    form = "DO block"
	caught   form = "DO block with an exception" // The handler rolls all statements back.
)

// request is what a client sends at once.
type request struct {
	form    form
	steps   []step
	start   int          // The time at which it was sent.
	results [][][]string // The rows of each step that has succeeded.
	err     error
	done    chan struct{}
}

func (q *request) sql() string {
	var parts []string
	for _, s := range q.steps {
		switch {
		case q.form != block && q.form != caught:
			parts = append(parts, s.sql)
		case s.query:
			parts = append(parts, "FOR r IN "+s.sql+" LOOP RAISE NOTICE 'row %', r; END LOOP; RAISE NOTICE 'done'")
		default:
			parts = append(parts, s.sql+"; RAISE NOTICE 'done'")
		}
	}

	text := strings.Join(parts, "; ")
	switch q.form {
	case block:
		return "DO $do$ DECLARE r record; BEGIN " + text + "; END $do$"
	case caught:
		return "DO $do$ DECLARE r record; BEGIN " + text +
			"; RAISE 'undo'; EXCEPTION WHEN raise_exception THEN NULL; END $do$"
	}

	return text
}

// code returns the request's SQLSTATE, which is empty after a success.
func (q *request) code() string {
	if e, ok := errors.AsType[*pgconn.PgError](q.err); ok {
		return e.Code
	} else if q.err != nil {
		return "no SQLSTATE"
	}
	return ""
}

// client is a connection, with the model's view of its transaction.
type client struct {
	id        int
	member    *member
	database  string
	conn      *pgconn.PgConn
	gate      *gate
	names     map[string]string // Names of prepared statements, by SQL text.
	running   *request          // Nil if the client is idle.
	rows      [][]string        // The rows that the current step of a DO block has reported.
	warned    bool              // A setval of the latest request has warned that its sequence had moved.
	wakeAt    int               // The first turn in which the scheduler may resume the session.
	focus     *object           // The sequence that the client's statements prefer.
	previous  class             // The class of the client's last statement.
	change    *generator        // The last kind of statement that was not an allocation.
	created   *object           // The sequence that the last request has created and committed, or nil.
	temporary bool              // The session has created a temporary table.
	transaction
}

// connect opens a new session.
func (c *client) connect() error {
	cfg, err := pgconn.ParseConfig(
		"host=127.0.0.1 port=1 user=postgres password=x sslmode=disable dbname=" + c.database)
	if err != nil {
		return err
	}

	c.gate = new(gate)
	c.names = map[string]string{}
	c.temporary = false
	c.member.next = c.gate
	cfg.RuntimeParams = map[string]string{"options": "-c search_path=public,app"}
	cfg.LookupFunc = func(context.Context, string) ([]string, error) { return []string{"127.0.0.1"}, nil }

	cfg.DialFunc = func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go c.member.server.ServeConn(far)
		return near, nil
	}

	cfg.OnNotice = c.notice
	c.conn, err = pgconn.ConnectConfig(context.Background(), cfg)
	return err
}

// notice collects the results of a DO block, and the warnings of setval.
func (c *client) notice(_ *pgconn.PgConn, n *pgconn.Notice) {
	if row, ok := strings.CutPrefix(n.Message, "row ("); ok {
		c.rows = append(c.rows, strings.Split(strings.TrimSuffix(row, ")"), ","))
	} else if n.Message == "done" {
		c.running.results = append(c.running.results, c.rows)
		c.rows = nil
	} else if strings.HasSuffix(n.Message, "has moved since this statement read it") {
		c.warned = true
	}
}

// send executes the running request, and stores its outcome.
func (c *client) send() {
	q, ctx := c.running, context.Background()
	defer close(q.done)

	c.rows = nil
	c.warned = false

	switch text := q.sql(); q.form {
	case simple:
		q.results, q.err = c.query(text)

	case prepared:
		if c.names[text] == "" {
			name := fmt.Sprint("p", q.start)
			if _, q.err = c.conn.Prepare(ctx, name, text, nil); q.err != nil {
				return
			}
			c.names[text] = name
		}

		result := c.conn.ExecPrepared(ctx, c.names[text], nil, nil, nil).Read()
		q.err = result.Err
		if q.err == nil {
			q.results = append(q.results, textRows(result))
		}

	default:
		_, q.err = c.query(text)
	}
}

// query sends a simple query, and returns the rows of each statement that succeeded.
func (c *client) query(text string) (all [][][]string, err error) {
	results, err := c.conn.Exec(context.Background(), text).ReadAll()
	for _, r := range results {
		if r.Err == nil {
			all = append(all, textRows(r))
		}
	}

	return all, err
}

// textRows returns the rows of a result, with an empty string for NULL.
func textRows(r *pgconn.Result) [][]string {
	rows := make([][]string, len(r.Rows))
	for i, row := range r.Rows {
		for _, cell := range row {
			rows[i] = append(rows[i], string(cell))
		}
	}

	return rows
}
