// This file gets each ID from seqd through a pgx pool, and survives the failure of a node. See docs/applications.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgconn/ctxwatch"
	"github.com/jackc/pgx/v5/pgxpool"
)

const seqdURL = "host=ids1,ids2,ids3 port=5433 dbname=ids user=app connect_timeout=1 " +
	"target_session_attrs=read-write default_query_exec_mode=exec" // PgBouncer needs this mode.

func seqdConfig() *pgxpool.Config {
	config, err := pgxpool.ParseConfig(seqdURL)
	if err != nil {
		panic(err)
	}
	config.ConnConfig.BuildContextWatcherHandler = func(c *pgconn.PgConn) ctxwatch.Handler { return closer{c} }
	return config
}

// closer closes a connection at its deadline. pgx would first cancel the statement, which can crash PgBouncer 1.18.
type closer struct{ *pgconn.PgConn }

func (c closer) HandleCancel(context.Context) { c.Conn().Close() }
func (closer) HandleUnwatchAfterCancel()      {}

var seqd atomic.Pointer[pgxpool.Pool]

func init() { replacePool(nil) }

// replacePool abandons a pool. Its connections to a frozen node would block it for 15 seconds, even after Reset.
func replacePool(old *pgxpool.Pool) {
	pool, err := pgxpool.NewWithConfig(context.Background(), seqdConfig())
	if err != nil {
		panic(err)
	}

	if !seqd.CompareAndSwap(old, pool) {
		pool.Close() // Another goroutine was faster.
	} else if old != nil {
		go old.Close()
	}
}

// permanent matches the SQLSTATEs that a retry cannot fix, such as those of a missing sequence or a wrong password.
var permanent = regexp.MustCompile(`^(0A|22|28|3D|3F|42|532|54|55)`)

var errUnavailable = errors.New("seqd is unavailable")

// query runs a statement that is safe to repeat, and scans its row. It retries for up to 15 seconds.
func query(ctx context.Context, sql string, args []any, row ...any) error {
	for deadline := time.Now().Add(15 * time.Second); ; time.Sleep(100 * time.Millisecond) {
		pool := seqd.Load()
		attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
		err := pool.QueryRow(attempt, sql, args...).Scan(row...)
		cancel()

		var server *pgconn.PgError
		if err == nil || ctx.Err() != nil || (errors.As(err, &server) && permanent.MatchString(server.Code)) {
			return err
		}

		replacePool(pool)
		if time.Now().After(deadline) {
			return fmt.Errorf("%w: %w", errUnavailable, err)
		}
	}
}

// nextval returns the next value of a sequence.
func nextval(ctx context.Context, sequence string) (id int64, err error) {
	err = query(ctx, "SELECT nextval($1)", []any{sequence}, &id)
	return id, err
}
