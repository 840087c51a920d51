package pginspect

import (
	"context"
	"errors"
	"slices"
	"time"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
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
	errRenamed = errors.New("renamed or altered repeatedly by another session")
)

// task is a query that returns one row about one relation.
type task struct {
	// sql returns the query. It is called again for every attempt, because the relation may have a new name.
	sql  func() pgsql.Text
	into []any // destinations for the row's columns; valid only if err is nil

	// named identifies the relation if the query refers to it by name, and is nil otherwise. Such a query must
	// return the relation's OID in an additional last column, so that a concurrent rename is detected.
	named *namedRelation

	columns      []string // the columns that the query reads, if the named relation is a table
	withChildren bool     // whether the query also reads the children of that table
	opens        []uint32 // the relations that the query opens through a catalog function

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

// query returns the task's query, with the relations that it uses.
func (t *task) query() pgclient.Query {
	q := pgclient.Query{SQL: t.sql(), Opens: t.opens}
	if n := t.named; n != nil {
		q.Reads = &pgclient.Relation{
			OID:          n.oid,
			Schema:       *n.schema,
			Name:         *n.name,
			Columns:      t.columns,
			WithChildren: t.withChildren,
		}
	}
	return q
}

// isRefusal reports whether a task was not run because it could have run a less privileged role's code.
func isRefusal(err error) bool { return errors.As(err, new(*pgclient.UserCodeError)) }

// runTasks runs the tasks in batches and sets the err of each. It returns an error only if the connection has failed
// or ctx is done.
//
// It does not wait for a relation that another session has locked. It runs the other tasks and then checks again.
func runTasks(ctx context.Context, c *pgclient.Conn, tasks []*task) error {
	for attempt := 0; attempt < attempts && len(tasks) > 0; attempt++ {
		if err := attemptTasks(ctx, c, tasks); err != nil {
			return err
		}
		var err error
		if tasks, err = tasksToRetry(ctx, c, tasks); err != nil {
			return err
		}
	}

	return nil
}

// attemptTasks tries each task once.
func attemptTasks(ctx context.Context, c *pgclient.Conn, tasks []*task) error {
	locked := lockedRelations(ctx, c)
	limit := batchLocks
	for queue := slices.Clone(tasks); len(queue) > 0; {
		batch, taken := nextBatch(queue, locked, limit)
		done := runBatch(ctx, c, batch)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if done == len(batch) {
			queue = queue[taken:]
			limit = min(2*limit, batchLocks)
			continue
		}
		if c.IsClosed() {
			return batch[done].err
		}
		if pgclient.IsLockTimeout(batch[done].err) {
			batch[done].err, locked = errLocked, lockedRelations(ctx, c)
		}

		// The server has skipped the rest of the batch, so put those tasks back in the queue. Halve the batch size,
		// so that less work is repeated if more tasks fail.
		skipped := batch[done+1:]
		queue = queue[taken-len(skipped):]
		limit = max(limit/2, 1)
		copy(queue, skipped)
	}

	return nil
}

// nextBatch forms a batch from the first tasks of the list. Unless it has only one task, the batch needs at most
// "limit" locks and scans at most batchBytes. A task that needs a locked relation is left out and gets errLocked.
// The result "taken" is the number of tasks consumed from the list, including those left out.
func nextBatch(tasks []*task, locked map[uint32]bool, limit int) (batch []*task, taken int) {
	locks := 0
	bytes := int64(0)
	for i, t := range tasks {
		if slices.ContainsFunc(t.relations, func(oid uint32) bool { return locked[oid] }) {
			t.err = errLocked
			continue
		}

		locks += max(len(t.relations)+t.indexes, 1)
		bytes += t.bytes
		if len(batch) > 0 && (locks > limit || bytes > batchBytes) {
			return batch, i
		}

		batch = append(batch, t)
	}

	return batch, len(tasks)
}

// runBatch runs the tasks in one transaction and one round trip. Each is a statement with its own timeout. It returns
// the index of the task whose error ended the transaction, or the number of tasks if there was none.
func runBatch(ctx context.Context, c *pgclient.Conn, tasks []*task) (done int) {
	if len(tasks) == 0 {
		return 0
	}

	queries := make([]pgclient.Query, len(tasks))
	for i, t := range tasks {
		queries[i] = t.query()
	}

	err := c.Batch(ctx, batchLockTimeout, queries, func(i int, row pgclient.Row) error {
		var oid uint32
		t := tasks[i]
		into := tasks[i].into
		if t.named != nil {
			into = append(slices.Clip(into), &oid)
		}
		if t.err = row.Scan(into...); t.err != nil && !isRefusal(t.err) {
			return t.err
		}

		done++
		if t.err == nil && t.named != nil && oid != t.named.oid {
			t.err = errRenamed
		}

		return nil
	})

	if done < len(tasks) {
		tasks[done].err = err
	}

	return done
}

// tasksToRetry returns the tasks that failed because their relation was locked or renamed. It corrects the names, and
// sets errDropped in the tasks whose relation no longer exists.
func tasksToRetry(ctx context.Context, c *pgclient.Conn, tasks []*task) (retry []*task, err error) {
	var oids []uint32
	for _, t := range tasks {
		if t.err != nil && t.err != errLocked && t.named != nil {
			oids = append(oids, t.named.oid)
		}
	}

	names, err := currentNames(ctx, c, oids)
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
			*n.schema = name[0]
			*n.name = name[1]
			renamed[n.oid] = true
		}

		// undefined_table, invalid_schema_name
		if renamed[n.oid] || t.err == errRenamed || t.err == pgclient.ErrChanged ||
			pgclient.HasCode(t.err, "42P01", "3F000") {
			t.err = errRenamed
			retry = append(retry, t)
		}
	}

	return retry, nil
}

// currentNames returns the schema and the name of each relation that still exists.
func currentNames(ctx context.Context, c *pgclient.Conn, oids []uint32) (map[uint32][2]string, error) {
	if len(oids) == 0 {
		return nil, nil
	}

	names := map[uint32][2]string{}
	var oid uint32
	var name [2]string
	return names, c.Each(ctx, `
SELECT c.oid, n.nspname, c.relname FROM unnest(`+pgsql.Format("%s", oids)+`) AS o (oid)
JOIN pg_class c ON c.oid = o.oid JOIN pg_namespace n ON n.oid = c.relnamespace`,
		[]any{&oid, &name[0], &name[1]}, func() { names[oid] = name })
}

// lockedRelations returns the relations on which another session holds or awaits an ACCESS EXCLUSIVE lock, so that
// any query on them would block. A lock on an index counts as a lock on its table.
func lockedRelations(ctx context.Context, c *pgclient.Conn) map[uint32]bool {
	locked := map[uint32]bool{}
	var oid uint32

	// An error can be ignored. The caller's own queries will then hit a lock timeout or report the same error.
	_ = c.Each(ctx, `
SELECT coalesce(i.indrelid, l.relation) FROM pg_locks l LEFT JOIN pg_index i ON i.indexrelid = l.relation
WHERE l.mode = 'AccessExclusiveLock' AND l.locktype = 'relation'
AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database())`, []any{&oid}, func() {
		locked[oid] = true
	})

	return locked
}
