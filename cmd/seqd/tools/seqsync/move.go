package seqsync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
)

const (
	// batchSize is the number of sequences that one transaction locks.
	batchSize = 50
	// batchLockTimeout is how long a batch waits for each lock. All waits of a batch together are shorter than the
	// default deadlock_timeout. In a deadlock, the batch therefore fails before the application's transaction does.
	batchLockTimeout = 10 * time.Millisecond
	// When a sequence is retried, its lock timeout starts at minLockTimeout and doubles up to maxLockTimeout. Calls of
	// nextval wait behind the lock request, so one attempt delays them by at most maxLockTimeout.
	minLockTimeout = 50 * time.Millisecond
	maxLockTimeout = 800 * time.Millisecond
	// retryPause is the time between two rounds of attempts.
	retryPause = 100 * time.Millisecond
)

// errAltered means that another session altered or replaced a sequence after it was checked.
var errAltered = errors.New("another session has altered the sequence on the target; run the command again")

// move moves the target of each pair to its goal. It first moves the sequences that are not in use, in batches. It
// then retries the other sequences one by one, until the duration wait has passed. A sequence's failure is recorded in
// its pair. move returns an error only if it cannot continue.
func (db *database) move(ctx context.Context, pairs []*pair, wait time.Duration) error {
	if len(pairs) == 0 {
		return nil
	}

	blockers, err := db.conn.Blockers(ctx)
	if err != nil {
		return db.wrap(err)
	}

	var idle, busy []*pair
	for _, p := range pairs {
		if len(blockers[p.target.OID]) > 0 {
			busy = append(busy, p)
		} else {
			idle = append(idle, p)
		}
	}

	for batch := range slices.Chunk(idle, batchSize) {
		if err := db.moveBatch(ctx, batch, batchLockTimeout); db.isFatal(ctx, err) {
			return db.wrap(err)
		} else if err != nil {
			busy = append(busy, batch...)
		}
	}

	return db.wrap(db.retry(ctx, busy, time.Now().Add(wait)))
}

// retry moves each sequence in a separate transaction. If a sequence is locked, retry tries it again until
// the deadline.
//
// A lock is not requested while its holder has been open for longer than maxLockTimeout. Such a request would probably
// time out, and it would delay the application's inserts.
func (db *database) retry(ctx context.Context, pairs []*pair, deadline time.Time) error {
	firstSeen := map[string]time.Time{} // by transaction
	isLong := func(b pgclient.Blocker) bool {
		if firstSeen[b.Transaction].IsZero() {
			firstSeen[b.Transaction] = time.Now()
		}
		return max(b.Age, time.Since(firstSeen[b.Transaction])) > maxLockTimeout
	}

	for round := 0; len(pairs) > 0; round++ {
		blockers, err := db.conn.Blockers(ctx)
		if err != nil {
			return err
		}

		late := func() bool { return round > 0 && time.Now().After(deadline) }
		if late() {
			for _, p := range pairs {
				p.failure = p.lockFailure(blockers[p.target.OID])
			}
			break
		}

		var locked []*pair
		for _, p := range pairs {
			if late() || slices.ContainsFunc(blockers[p.target.OID], isLong) {
				locked = append(locked, p)
				continue
			}

			switch err := db.moveBatch(ctx, []*pair{p}, min(minLockTimeout<<min(round, 8), maxLockTimeout)); {
			case db.isFatal(ctx, err):
				return err
			case isRetryable(err):
				locked = append(locked, p)
			case err != nil:
				p.failure = "cannot move the sequence: " + pgclient.Reason(err)
			}
		}

		pairs = locked
		if len(pairs) > 0 {
			time.Sleep(retryPause)
		}
	}

	return nil
}

// isRetryable reports whether err is a lock timeout, 40P01 (deadlock_detected) or 40001 (serialization_failure).
// seqd returns 40001 if a transaction loses its locks in a failover.
func isRetryable(err error) bool {
	return pgclient.IsLockTimeout(err) || pgclient.HasCode(err, "40P01", "40001")
}

// lockFailure explains that the target could not be locked, and names the oldest of the blockers.
func (p *pair) lockFailure(blockers []pgclient.Blocker) string {
	action := "move the sequence"
	holder := "another transaction"
	if !p.behind() {
		action = "discard the sequence's cached values"
	}
	if len(blockers) > 0 {
		holder = blockers[0].String()
	}

	return fmt.Sprintf("cannot %s, because %s holds a lock on the sequence; end that transaction or raise --wait, and run the command again",
		action, holder)
}

// moveBatch moves sequences in one transaction.
//
// A plain setval could move a sequence backward, because other sessions can call nextval after the position was
// read. moveBatch therefore first runs an ALTER SEQUENCE that changes no option. That statement blocks nextval until
// COMMIT. It also discards the values that sessions have cached, and makes setval part of the transaction. It fires
// event triggers, like any DDL.
func (db *database) moveBatch(ctx context.Context, batch []*pair, lockTimeout time.Duration) error {
	var locks []pgsql.Text
	for _, p := range batch {
		locks = append(locks, pgsql.Format("ALTER SEQUENCE %s CACHE %d", p.target.SQL(), p.target.Cache))
	}

	furthest := map[*pginspect.Sequence]*pair{} // Several pairs can have the same target.
	err := db.conn.Transact(ctx, lockTimeout, func(tx pgclient.Tx) error {
		if err := tx.DDL(ctx, pgsql.Join(locks, ";\n")); err != nil {
			return err
		}
		if err := readLocked(ctx, tx, batch); err != nil {
			return err
		}

		for _, p := range batch {
			p.checkDefinitions() // The target may no longer be unused.
			if p.behind() && (furthest[p.target] == nil || p.plannedGoal() > furthest[p.target].plannedGoal()) {
				furthest[p.target] = p
			}
		}

		var calls []pgsql.Text
		for t, p := range furthest {
			last, called := p.position(p.plannedGoal())
			calls = append(calls, pgsql.Format("SELECT pg_catalog.setval(%s, %d, %t)", t.Literal(), last, called))
		}

		if len(calls) == 0 {
			return nil
		}

		return tx.Exec(ctx, pgsql.Join(calls, ";\n"))
	})
	if err != nil {
		return err
	}

	for _, p := range batch {
		p.flushed = true
		if p.behind() {
			if !p.moved {
				p.was = next(p.target)
				p.moved = true
			}
			p.movedTo, p.cause = p.goal()
		}
	}

	for t, p := range furthest {
		t.Last, t.Called = p.position(p.movedTo)
	}

	return nil
}

// plannedGoal is like goal, without the reason.
func (p *pair) plannedGoal() point {
	goal, _ := p.goal()
	return goal
}

// readLocked reads the positions of the targets again, after tx has locked them. It returns errAltered if a target was
// replaced, or if its INCREMENT or bounds have changed.
func readLocked(ctx context.Context, tx pgclient.Tx, batch []*pair) error {
	var queries []pgsql.Text
	for i, p := range batch {
		queries = append(queries, pgsql.Format(`SELECT %d, last_value, is_called, seqincrement, seqmin, seqmax
FROM %s, pg_catalog.pg_sequence WHERE seqrelid = %s::regclass AND seqrelid = %d`,
			i, p.target.SQL(), p.target.Literal(), p.target.OID))
	}

	var i, unchanged int
	var now pginspect.Sequence
	err := tx.Each(ctx, pgsql.Join(queries, "\nUNION ALL "), []any{
		&i, &now.Last, &now.Called, &now.Increment, &now.Min, &now.Max,
	}, func() {
		if t := batch[i].target; now.Increment == t.Increment && now.Min == t.Min && now.Max == t.Max {
			t.Last = now.Last
			t.Called = now.Called
			unchanged++
		}
	})
	if err != nil {
		return err
	}
	if unchanged < len(batch) {
		return errAltered
	}

	return nil
}
