package pginspect

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

const (
	// batchLocks is the maximum number of relations, including indexes, that one batch of tasks locks. It is small
	// because all sessions share one lock table, which has room for 6,400 locks by default.
	batchLocks = 200
	// batchBytes is the maximum number of bytes that one batch of tasks scans. A task that scans more runs in its
	// own transaction.
	batchBytes = 8 << 20
	// batchLockTimeout is how long a task waits for a lock. Tasks skip the relations that pg_locks shows as locked,
	// so they wait only for locks that were taken a moment ago.
	batchLockTimeout = 100 * time.Millisecond
	// attempts is the maximum number of times that a task is tried if its relation is locked or is being renamed.
	attempts = 3
)

var (
	errLocked  = errors.New("locked by another session")
	errDropped = errors.New("dropped by another session")
	errRenamed = errors.New("renamed repeatedly by another session")
)

// task is a query that returns one row about one relation.
type task struct {
	// sql returns the query. It is called again for every attempt, because the relation may have a new name.
	sql  func() string
	into []any // destinations for the row's columns; valid only if err is nil

	// named identifies the relation if the query refers to it by name, and is nil otherwise. Such a query must
	// return the relation's OID in an additional last column, so that a concurrent rename is detected.
	named *namedRelation

	relations []uint32 // the tables, views or sequences that the query locks
	indexes   int      // the number of indexes that it also locks
	bytes     int64    // the number of bytes that it may have to scan

	err error
}

// namedRelation points to the name of a relation, so that the name can be corrected after a rename.
type namedRelation struct {
	oid          uint32
	schema, name *string
}

// runTasks runs the tasks in batches and sets the err of each. It returns an error only if the connection has failed
// or ctx is done.
//
// It does not wait for a relation that another session has locked. It runs the other tasks and then checks again.
func (c *Conn) runTasks(ctx context.Context, tasks []*task) error {
	for attempt := 0; attempt < attempts && len(tasks) > 0; attempt++ {
		if err := c.attemptTasks(ctx, tasks); err != nil {
			return err
		}
		var err error
		if tasks, err = c.tasksToRetry(ctx, tasks); err != nil {
			return err
		}
	}
	return nil
}

// attemptTasks tries each task once.
func (c *Conn) attemptTasks(ctx context.Context, tasks []*task) error {
	locked, limit := c.lockedRelations(ctx), batchLocks
	for queue := slices.Clone(tasks); len(queue) > 0; {
		batch, taken := nextBatch(queue, locked, limit)
		done := c.runBatch(ctx, batch)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if done == len(batch) {
			queue, limit = queue[taken:], min(2*limit, batchLocks)
			continue
		}
		if c.IsClosed() {
			return batch[done].err
		}
		if IsLockTimeout(batch[done].err) {
			batch[done].err, locked = errLocked, c.lockedRelations(ctx)
		}
		// The server has skipped the rest of the batch, so put those tasks back in the queue. Halve the batch size,
		// so that less work is repeated if more tasks fail.
		skipped := batch[done+1:]
		queue, limit = queue[taken-len(skipped):], max(limit/2, 1)
		copy(queue, skipped)
	}
	return nil
}

// nextBatch forms a batch from the first tasks of the list. Unless it has only one task, the batch needs at most
// "limit" locks and scans at most batchBytes. A task that needs a locked relation is left out and gets errLocked.
// The result "taken" is the number of tasks consumed from the list, including those left out.
func nextBatch(tasks []*task, locked map[uint32]bool, limit int) (batch []*task, taken int) {
	locks, bytes := 0, int64(0)
	for i, t := range tasks {
		if slices.ContainsFunc(t.relations, func(oid uint32) bool { return locked[oid] }) {
			t.err = errLocked
			continue
		}
		locks, bytes = locks+max(len(t.relations)+t.indexes, 1), bytes+t.bytes
		if len(batch) > 0 && (locks > limit || bytes > batchBytes) {
			return batch, i
		}
		batch = append(batch, t)
	}
	return batch, len(tasks)
}

// runBatch runs the tasks in one transaction and one round trip. Each is a statement with its own timeout. It returns
// the index of the task whose error ended the transaction, or the number of tasks if there was none.
func (c *Conn) runBatch(ctx context.Context, tasks []*task) (done int) {
	if len(tasks) == 0 {
		return 0
	}
	batch := &pgx.Batch{}
	batch.Queue(localSettings(batchLockTimeout))
	for _, t := range tasks {
		batch.Queue(c.encode(t.sql()))
	}
	results := c.conn.SendBatch(ctx, batch)
	defer func() { _ = results.Close() }() // Close only repeats the error that a task has recorded.
	if _, tasks[0].err = results.Exec(); tasks[0].err != nil {
		return 0
	}
	for i, t := range tasks {
		var oid uint32
		into := t.into
		if t.named != nil {
			into = append(slices.Clip(into), &oid)
		}
		if t.err = results.QueryRow().Scan(into...); t.err != nil {
			return i
		}
		if t.named != nil && oid != t.named.oid {
			t.err = errRenamed
		}
	}
	return len(tasks)
}

// tasksToRetry returns the tasks that failed because their relation was locked or renamed. It corrects the names, and
// sets errDropped in the tasks whose relation no longer exists.
func (c *Conn) tasksToRetry(ctx context.Context, tasks []*task) (retry []*task, err error) {
	var oids []uint32
	for _, t := range tasks {
		if t.err != nil && t.err != errLocked && t.named != nil {
			oids = append(oids, t.named.oid)
		}
	}
	names, err := c.currentNames(ctx, oids)
	if err != nil {
		return nil, err
	}
	renamed := map[uint32]bool{}
	for _, t := range tasks {
		if t.err == errLocked {
			retry = append(retry, t)
		}
		if t.err == nil || t.err == errLocked || t.named == nil {
			continue
		}
		n := t.named
		name, exists := names[n.oid]
		if !exists {
			t.err = errDropped
			continue
		}
		if name != [2]string{*n.schema, *n.name} {
			*n.schema, *n.name, renamed[n.oid] = name[0], name[1], true
		}
		if renamed[n.oid] || t.err == errRenamed || hasCode(t.err, "42P01", "3F000") { // undefined_table, invalid_schema_name
			t.err, retry = errRenamed, append(retry, t)
		}
	}
	return retry, nil
}

// currentNames returns the schema and the name of each relation that still exists.
func (c *Conn) currentNames(ctx context.Context, oids []uint32) (map[uint32][2]string, error) {
	if len(oids) == 0 {
		return nil, nil
	}
	names := map[uint32][2]string{}
	var oid uint32
	var name [2]string
	return names, c.each(ctx, `
SELECT c.oid, n.nspname, c.relname FROM unnest(`+oidArray(oids)+`) AS o (oid)
JOIN pg_class c ON c.oid = o.oid JOIN pg_namespace n ON n.oid = c.relnamespace`,
		[]any{&oid, &name[0], &name[1]}, func() { names[oid] = name })
}

// hasCode reports whether err is a server error with one of the given SQLSTATEs.
func hasCode(err error, codes ...string) bool {
	pg := (*pgconn.PgError)(nil)
	return errors.As(err, &pg) && slices.Contains(codes, pg.Code)
}
