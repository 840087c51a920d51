package invoices

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/seqdserver"
)

// orderVariable is the environment variable that makes the test binary run as a worker.
const orderVariable = "INVOICES_ORDER"

// order tells a worker process what to do.
type order struct {
	Postgres string
	Seqd     []string
	// A writer creates the invoices whose ID is below Last, and modulo the number of writers equals Slot.
	Slot, Last int
	// Sweep makes the worker run step 4 instead. The worker exits when Last invoices have a number.
	Sweep bool
	// The worker kills itself when it reaches CrashAt after it has numbered CrashAfter invoices.
	CrashAt    string
	CrashAfter int
}

// The statements of docs/keys.md.
const (
	step1 = "INSERT INTO documents (id, number_key) VALUES ($1, $2)"
	step2 = "SELECT nextval('invoices', $1, $2)"
	step3 = "UPDATE documents SET number = $1 WHERE id = $2 AND number IS NULL"
	step4 = "SELECT id, number_key FROM documents WHERE number IS NULL"
)

// crashPoints lists where a writer kills itself. "During" means that the statement has been sent, but its response
// has not been read. A sweeper does not run step 1.
var crashPoints = []string{"during step 1", "after step 1", "during step 2", "after step 2", "during step 3"}

// tenantOf gives half of the invoices to one tenant, so that the workers compete for its key.
func tenantOf(id int) string {
	if id%7 < 3 || id%14 == 3 {
		return "large/2026"
	}
	return fmt.Sprintf("tenant%d/2026", id%23)
}

type worker struct {
	order
	postgres, seqd *pgconn.PgConn
	numbered       int
	sending        string // Crash point that the next write to a connection reaches.
}

// runWorker carries out an order. It prints each number that it receives, and the point at which it crashes.
func runWorker(encoded string) (err error) {
	w := &worker{}
	if err := json.Unmarshal([]byte(encoded), &w.order); err != nil {
		return err
	}
	if w.postgres, err = w.connect(w.Postgres); err != nil {
		return err
	}
	if w.Sweep {
		return w.sweep()
	}
	return w.write()
}

func (w *worker) reach(point string) {
	if point != "" && point == w.CrashAt && w.numbered >= w.CrashAfter {
		fmt.Println("crash", point)
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		time.Sleep(time.Hour)
	}
}

// crashingConn lets a worker crash immediately after it has sent a statement.
type crashingConn struct {
	net.Conn
	w *worker
}

func (c crashingConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.w.reach(c.w.sending)
	return n, err
}

func (w *worker) connect(dsn string) (*pgconn.PgConn, error) {
	config, err := pgconn.ParseConfig(dsn)
	if err != nil {
		return nil, err
	}
	config.AfterNetConnect = func(_ context.Context, _ *pgconn.Config, conn net.Conn) (net.Conn, error) {
		return crashingConn{conn, w}, nil
	}
	return pgconn.ConnectConfig(context.Background(), config)
}

func text(args ...string) (params [][]byte) {
	for _, a := range args {
		params = append(params, []byte(a))
	}
	return params
}

// query runs a statement in PostgreSQL.
func (w *worker) query(crashPoint, sql string, args ...string) ([][][]byte, error) {
	w.sending = crashPoint
	result := w.postgres.ExecParams(context.Background(), sql, text(args...), nil, nil, nil).Read()
	w.sending = ""
	return result.Rows, result.Err
}

// integer runs a query that returns one integer.
func (w *worker) integer(sql string) (int, error) {
	rows, err := w.query("", sql)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(string(rows[0][0]))
}

// write continues after the last invoice of its slot. It leaves the unfinished invoices of its predecessors to
// the sweepers.
func (w *worker) write() error {
	last, err := w.integer(fmt.Sprintf("SELECT coalesce(max(id), %d) FROM documents WHERE id %% %d = %d", w.Slot-writers, writers, w.Slot))
	for id := last + writers; err == nil && id < w.Last; id += writers {
		// The INSERT of a predecessor may still commit.
		if _, err = w.query("during step 1", step1+" ON CONFLICT DO NOTHING", strconv.Itoa(id), tenantOf(id)); err == nil {
			w.reach("after step 1")
			err = w.number(strconv.Itoa(id), tenantOf(id))
		}
	}
	return err
}

// sweep also finds the invoices that a writer or another sweeper is numbering at the same time.
func (w *worker) sweep() error {
	for ; ; time.Sleep(50 * time.Millisecond) {
		rows, err := w.query("", step4)
		if err != nil {
			return err
		}
		for _, row := range rows {
			if err := w.number(string(row[0]), string(row[1])); err != nil {
				return err
			}
		}
		if len(rows) > 0 {
			continue
		}
		if n, err := w.integer("SELECT count(number) FROM documents"); err != nil || n >= w.Last {
			return err
		}
	}
}

// retryable lists the errors that the loss of a leader may cause.
var retryable = []string{"40001", "40003", "57P03"}

// number runs steps 2 and 3.
func (w *worker) number(id, key string) (err error) {
	var number string
	for range seqdserver.Attempts() {
		var server *pgconn.PgError
		if number, err = w.nextval(id, key); err == nil || errors.As(err, &server) && !slices.Contains(retryable, server.Code) {
			break
		}
		if w.seqd != nil {
			_ = w.seqd.Conn().Close()
			w.seqd = nil
		}
	}
	if err != nil {
		return err
	}
	fmt.Println("number", id, number)
	w.reach("after step 2")
	_, err = w.query("during step 3", step3, number, id)
	w.numbered++
	return err
}

// nextval connects to a random node if necessary, and runs step 2 once.
func (w *worker) nextval(id, key string) (number string, err error) {
	ctx := context.Background()
	if w.seqd == nil {
		if w.seqd, err = w.connect(w.Seqd[rand.IntN(len(w.Seqd))]); err != nil {
			return "", err
		}
		if _, err := w.seqd.Prepare(ctx, "step2", step2, nil); err != nil {
			return "", err
		}
	}
	w.sending = "during step 2"
	result := w.seqd.ExecPrepared(ctx, "step2", text(key, id), nil, nil).Read()
	w.sending = ""
	if result.Err != nil {
		return "", result.Err
	}
	return string(result.Rows[0][0]), nil
}
