package chaos

import (
	"fmt"
	"time"
)

// lockKind is a way to take an exclusive lock. In its statements, # stands for the number of the lock.
type lockKind struct {
	name    string
	setup   string
	acquire string
	release string // Empty if the lock ends with the transaction.
}

var lockKinds = []lockKind{
	{name: "session advisory lock", acquire: "SELECT pg_advisory_lock(#)", release: "SELECT pg_advisory_unlock(#)"},
	{name: "transaction advisory lock", acquire: "SELECT pg_advisory_xact_lock(#)"},
	{name: "LOCK TABLE without rows", setup: "CREATE TABLE mutex# (v int)", acquire: "LOCK TABLE mutex#"},
	{name: "LOCK TABLE with rows", setup: "CREATE TABLE mutex# AS SELECT 1 AS v",
		acquire: "LOCK TABLE mutex# IN EXCLUSIVE MODE"},
	{name: "FOR UPDATE", setup: "CREATE TABLE mutex# AS SELECT 1 AS v", acquire: "SELECT v FROM mutex# FOR UPDATE"},
}

// lock is one lock of a round.
type lock struct {
	lockKind
	number int64
}

// newLock registers a lock. It must be called before the database is set up.
func (r *round) newLock(kind lockKind) lock {
	l := lock{kind, int64(len(r.locks))}
	r.locks = append(r.locks, l)
	if kind.setup != "" {
		r.setup = append(r.setup, fill(kind.setup, l.number))
	}
	return l
}

// work returns a statement to run under a lock, and records its effect in t. Each kind of work has an
// effect, because a transaction without one may commit after it has lost its lock.
type work func(t *txn) string

var works = []work{
	func(t *txn) string { return t.insert("ledger") },
	func(t *txn) string { return fill("NOTIFY chaos, '#'", t.id) },
	func(t *txn) string {
		t.creates = append(t.creates, fill("relation work#", t.id))
		return fill("CREATE SEQUENCE work#", t.id)
	},
}

// withLock takes the lock, calls holding, and commits the work.
func (c *client) withLock(l lock, w work, holding func()) {
	t := c.start(l.name)
	defer t.finish()

	session := l.release != ""
	last := "COMMIT"
	if !session {
		t.exec("BEGIN")
	}

	if t.exec(fill(l.acquire, l.number)) {
		t.hold = &hold{lock: fill("lock #", l.number), from: c.r.now()}
		switch {
		case session:
			holding()
			last = w(t)
		case c.oneIn(4):
			holding()
			t.exec(w(t))
		default:
			t.exec(w(t))
			holding()
		}

		t.hold.to = c.r.now()
		t.decide(last)
	}

	if session && !t.exec(fill(l.release, l.number)) {
		c.disconnect() // This releases the lock if the session has it.
	}
}

// planLocks adds one lock of each kind, for which clients on all nodes compete.
func (r *round) planLocks() {
	var locks []lock
	for _, kind := range lockKinds {
		locks = append(locks, r.newLock(kind))
	}

	for i := range 2 * nodes {
		r.background(i%nodes, func(c *client) {
			c.withLock(pick(c.rand, locks), pick(c.rand, works), func() { sleep(r.ctx, c.upTo(100*time.Millisecond)) })
		})
	}

	for i := range 2 * nodes {
		r.background(i%nodes, func(c *client) {
			c.leaseWorkerID("pool", func() bool {
				sleep(r.ctx, c.upTo(workerLease/4))
				return c.oneIn(2)
			})
		})
	}
}

const (
	workerWorkload = "worker ID"
	workerLease    = 2 * time.Second
)

// leaseWorkerID follows docs/worker-ids.md: the client relies on its number until the lease duration has
// passed since it sent the last successful lease or renew, or until it sends release.
// It renews the lease each time that keep returns true.
func (c *client) leaseWorkerID(pool string, keep func() bool) {
	const expired = "55000"
	t := c.start(workerWorkload)
	defer t.finish()

	t.tolerated = expired
	sent := c.r.now()
	if !t.decide(fmt.Sprintf("SELECT number, token FROM seqd.lease('%s', '%d ms')", pool, workerLease.Milliseconds())) {
		return
	}

	number, token := string(t.row[0]), t.number()
	t.values = []value{{"worker token", token}}
	t.hold = &hold{lock: "worker ID " + number + " of " + pool, from: c.r.now(), to: sent + workerLease}
	args := fmt.Sprintf("('%s', %s, %d)", pool, number, token)
	for c.conn != nil && lastCode(t.op) != expired && keep() {
		sent = c.r.now()
		t.aborted = false
		if t.exec("SELECT seqd.renew" + args) {
			t.hold.to = sent + workerLease
		}
	}

	if !t.aborted && !c.oneIn(4) { // The other leases expire.
		t.hold.to = min(t.hold.to, c.r.now())
		t.exec("SELECT seqd.release" + args)
	}
}
