package chaos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// client is a session on one node, which reconnects when necessary. It belongs to one goroutine.
type client struct {
	r    *round
	node int
	rand *rand.Rand
	// impatient makes the client give some of its transactions a random timeout or cancel request.
	impatient bool

	conn        *pgconn.PgConn
	prepared    map[string]string // Statement names by SQL text.
	warned      bool              // The server has warned the session that its catalog may be stale.
	moved       bool              // The latest statement's setval has warned that its sequence had moved.
	timeout     time.Duration     // The session's statement_timeout.
	cancelAfter time.Duration     // Delay after which each statement is canceled; 0 means never.
}

// staleWarning is the SQLSTATE of the warning that a node that is cut off sends once per session.
const staleWarning = "01000"

// notice records a warning. The one from setval has the same SQLSTATE as staleWarning.
func (c *client) notice(_ *pgconn.PgConn, n *pgconn.Notice) {
	if strings.HasSuffix(n.Message, "has moved since this statement read it") {
		c.moved = true
	} else if n.Code == staleWarning {
		c.warned = true
	}
}

func (c *client) oneIn(n int) bool { return c.rand.IntN(n) == 0 }

// upTo returns a random positive duration of at most d.
func (c *client) upTo(d time.Duration) time.Duration {
	return 1 + time.Duration(c.rand.Int64N(int64(d)))
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

func (c *client) disconnect() {
	if c.conn != nil {
		_ = c.conn.Conn().Close()
		c.conn = nil
	}
}

// txn records one operation while it runs. After the first error, it skips all further statements.
type txn struct {
	*op
	c       *client
	aborted bool
	last    string // Last column of the last row of the latest statement.
	row     [][]byte
	rows    [][][]byte // All rows of the latest statement.
}

// start begins an operation. The caller must call finish.
func (c *client) start(workload string) *txn {
	t := &txn{op: &op{id: c.r.lastID.Add(1), workload: workload, node: c.node, start: c.r.now()}, c: c}
	if c.conn == nil {
		config := c.r.config(c.node)
		config.OnNotice = c.notice
		c.warned = false

		conn, err := pgconn.ConnectConfig(c.r.ctx, config)
		if err != nil {
			t.record("(connect)", t.start, nil, err)
			sleep(c.r.ctx, 200*time.Millisecond)
			return t
		}

		c.conn = conn
		c.prepared = map[string]string{}
		c.timeout = 0
	}

	if c.impatient {
		// The limits range from a fraction of a commit's latency to a good part of a fault's duration.
		limit := time.Millisecond +
			c.upTo(pick(c.rand, []time.Duration{3 * time.Millisecond, 30 * time.Millisecond, time.Second}))
		c.cancelAfter = 0
		switch c.rand.IntN(8) {
		case 0:
			t.setTimeout(limit)
		case 1:
			c.cancelAfter = limit - time.Millisecond
			fallthrough
		default:
			t.setTimeout(0)
		}
	}

	t.start = c.r.now()
	return t
}

func (t *txn) setTimeout(d time.Duration) {
	if d != t.c.timeout && !t.exec(fmt.Sprintf("SET statement_timeout = %d", d.Milliseconds())) {
		t.c.disconnect() // The setting is uncertain.
	}
	t.c.timeout = d
}

// exec runs a statement and reports whether it succeeded.
func (t *txn) exec(sql string) bool {
	if t.aborted {
		return false
	}

	c := t.c
	if conn := c.conn; c.cancelAfter > 0 {
		defer time.AfterFunc(c.cancelAfter, func() { _ = conn.CancelRequest(c.r.ctx) }).Stop()
	}

	c.moved = false
	start := c.r.now()
	result, err := c.send(sql)
	t.record(sql, start, result, err)
	return !t.aborted
}

// send runs a statement by the simple or the extended protocol. It prepares calls of nextval once for
// each connection, so that the server's fast path is tested too.
func (c *client) send(sql string) (*pgconn.Result, error) {
	ctx := c.r.ctx

	// Unlike ExecParams, a batch keeps the command tag if the session is terminated before ReadyForQuery.
	var batch pgconn.Batch
	switch {
	case c.oneIn(2):
		return firstResult(c.conn.Exec(ctx, sql))

	case strings.HasPrefix(sql, "SELECT nextval"):
		name, ok := c.prepared[sql]
		if !ok {
			name = "p" + strconv.Itoa(len(c.prepared))
			if _, err := c.conn.Prepare(ctx, name, sql, nil); err != nil {
				c.disconnect() // The statement may exist nevertheless.
				return nil, err
			}
			c.prepared[sql] = name
		}

		batch.ExecPrepared(name, nil, nil, nil)

	default:
		batch.ExecParams(sql, nil, nil, nil, nil)
	}

	return firstResult(c.conn.ExecBatch(ctx, &batch))
}

func firstResult(reader *pgconn.MultiResultReader) (*pgconn.Result, error) {
	results, err := reader.ReadAll()
	if len(results) == 0 {
		return nil, err
	}
	return results[0], err
}

func (t *txn) record(sql string, start time.Duration, result *pgconn.Result, err error) {
	s := step{sql: sql, start: start, end: t.c.r.now()}
	t.rows = nil
	t.row = nil
	t.last = ""
	var server *pgconn.PgError
	switch {
	case err == nil && len(result.Rows) > 0:
		t.rows = result.Rows
		t.row = result.Rows[len(result.Rows)-1]
		t.last, s.result = string(t.row[len(t.row)-1]), string(bytes.Join(t.row[max(0, len(t.row)-3):], []byte("|")))
	case err == nil:
		s.result = result.CommandTag.String()
	case !errors.As(err, &server):
		s.code = connectionLost
		s.result = err.Error()
	case server.Severity == "FATAL" && result != nil && result.CommandTag.String() != "":
		// The session was terminated after the statement, so the error is not the statement's result.
		s.code = connectionLost
		s.result = result.CommandTag.String() + ", then " + err.Error()
	default:
		s.code = server.Code
		s.result = server.Severity + ": " + server.Message
	}

	t.steps = append(t.steps, s)
	t.aborted = err != nil
	if t.c.conn != nil && t.c.conn.IsClosed() {
		t.c.disconnect()
	}
}

// number returns the last column of the latest result, or -1 if that is not an integer.
func (t *txn) number() int64 { return integer(t.last) }

func integer(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return -1
	}
	return n
}

// decide runs the statement that determines the outcome: COMMIT, or a statement outside a transaction block.
func (t *txn) decide(sql string) bool {
	if t.aborted {
		return false
	}

	if t.exec(sql) {
		t.outcome = committed
	} else if code := lastCode(t.op); code == "40003" || code == connectionLost {
		t.outcome = unknown
	}

	return !t.aborted
}

// run executes statements as one transaction, and reports whether it committed.
func (t *txn) run(statements ...string) bool {
	if len(statements) == 1 && !t.c.oneIn(4) {
		return t.decide(statements[0])
	}

	t.exec("BEGIN")
	for _, sql := range statements {
		t.exec(sql)
	}

	return t.decide("COMMIT")
}

// finish rolls back an open transaction and adds the operation to the history.
func (t *txn) finish() {
	t.end = t.c.r.now()
	if c := t.c; c.conn != nil && c.conn.TxStatus() != 'I' {
		t.aborted = false
		if !t.exec("ROLLBACK") {
			c.disconnect()
		}
	}

	t.c.r.add(t.op)
}

// sleep waits for d or until ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
