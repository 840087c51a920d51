package workers

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// Many clients often start at the same time, and each leases a worker ID. Requests are therefore batched: all
// requests that arrive while one commit is in flight go into the next commit.

// MaxLeases is the maximum number of worker IDs that can be leased in one database at the same time.
const MaxLeases = 10_000

// change is a queued request to lease or release a worker ID, which must be committed to the Raft log.
type change struct {
	database engine.OID
	request  engine.WorkerRequest
	leased   *engine.WorkerID // The worker ID that was leased or released; valid after the commit.
	done     chan error
}

// change queues a request and waits for its result.
func (p *Pools) change(ctx context.Context, database engine.OID, q engine.WorkerRequest) ([]engine.LeasedID, error) {
	c := &change{database: database, request: q, done: make(chan error, 1)}
	p.mu.Lock()
	p.enqueue(c)
	p.mu.Unlock()
	var err error
	select {
	case err = <-c.done:
	case <-ctx.Done():
		if p.withdraw(c) {
			return nil, context.Cause(ctx)
		}
		err = <-c.done // A change that has been proposed cannot be canceled.
	}
	if err != nil || c.leased == nil {
		return nil, err
	}
	return []engine.LeasedID{{WorkerID: *c.leased, Remaining: c.leased.Millis}}, nil
}

// withdraw removes a request from the queue. It returns false if the request is no longer queued because it is
// already being committed.
func (p *Pools) withdraw(c *change) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.queue, c)
	if i >= 0 {
		p.queue = slices.Delete(p.queue, i, i+1)
	}
	return i >= 0
}

// enqueue appends a request to the queue, and starts the goroutine that commits the requests if it is not running.
// p.mu must be held.
func (p *Pools) enqueue(c *change) {
	p.queue = append(p.queue, c)
	if !p.busy {
		p.busy = true
		go p.work()
	}
}

// work commits one batch at a time until the queue is empty.
func (p *Pools) work() {
	for {
		p.mu.Lock()
		if len(p.queue) == 0 {
			p.busy = false
			p.mu.Unlock()
			return
		}
		b := p.next()
		p.mu.Unlock()
		var err error
		if writes := b.list(); len(writes) > 0 {
			err = p.config.Commit(context.Background(), &engine.Commit{Database: b.database, Writes: writes})
		} else if len(b.changes) > 0 {
			// There is nothing to commit, according to this node's data. That data could be stale on a deposed
			// leader, so confirm that this node is still the leader.
			err = p.config.Confirm(context.Background())
		}
		p.finish(b, err)
	}
}

// batch combines several worker ID requests for one database into one commit.
type batch struct {
	database engine.OID
	begun    time.Duration
	changes  []*change
	writes   map[engine.Key]engine.Write
	ended    map[lease]bool
	pools    map[string]map[int64]*number
	lowest   map[string]int64 // For each pool, the lowest number that may be free.
	last     number           // The record that stores the last fencing token issued (engine.LastToken).
	count    int
}

// number is a worker ID as a batch sees it. Its lease may be active or expired.
type number struct {
	engine.WorkerID
	version uint64
	touched bool // This batch has leased or released the ID.
	expired bool // The lease has expired.
}

// next builds the next batch. It takes the first queued request and all other queued requests for the same
// database. p.mu must be held.
func (p *Pools) next() *batch {
	b := &batch{database: p.queue[0].database, begun: p.config.Now(), writes: map[engine.Key]engine.Write{},
		ended: map[lease]bool{}, pools: map[string]map[int64]*number{}, lowest: map[string]int64{}}
	var rest []*change
	db, ok := p.config.Catalog().DatabaseByOID(b.database)
	if ok {
		p.read(b, db)
	}
	for _, c := range p.queue {
		switch {
		case c.database != b.database:
			rest = append(rest, c)
		case !ok:
			c.done <- sqlstate.Errorf(sqlstate.InvalidCatalogName, "database %d does not exist", b.database)
		default:
			if err := b.add(c, p.config.Date().UnixMilli()); err != nil {
				c.done <- err
				continue
			}
			b.changes = append(b.changes, c)
		}
	}
	p.queue, p.removing, p.batchDone = rest, b.ended, make(chan struct{})
	return b
}

// read loads the database's worker IDs into the batch, and marks the expired ones. p.mu must be held.
func (p *Pools) read(b *batch, db *engine.Database) {
	p.track(db)
	for id, version := range db.WorkerIDs {
		n := &number{WorkerID: *id, version: version}
		switch {
		case id.Number == engine.LastToken:
			b.last = *n
			continue
		case p.reusable(b.database, id):
			b.ended[lease{b.database, id.Token}] = true
			n.expired = true
		}
		if b.pools[id.Pool] == nil {
			b.pools[id.Pool] = map[int64]*number{}
		}
		b.pools[id.Pool][id.Number] = n
		if !n.expired {
			b.count++
		}
	}
}

// add applies a request to the batch. The last argument is the current Unix time in milliseconds.
func (b *batch) add(c *change, date int64) error {
	id := c.request.ID
	pool := b.pools[id.Pool]
	switch c.request.Do {
	case engine.WorkerLease:
	case engine.WorkerRelease:
		if n := pool[id.Number]; n != nil && !n.touched && n.Token == id.Token {
			n.touched = true
			b.ended[lease{b.database, id.Token}] = true
			b.drop(n)
			c.leased = &n.WorkerID
		}
		return nil
	default: // Pools.Sweep queues an empty request only to start a batch, which removes the expired leases.
		return nil
	}
	if pool == nil {
		pool = map[int64]*number{}
		b.pools[id.Pool] = pool
	}
	id.Number = b.lowest[id.Pool]
	for n := pool[id.Number]; n != nil && (n.touched || !n.expired); n = pool[id.Number] {
		id.Number++
	}
	old := pool[id.Number]
	if old == nil || old.expired {
		b.count++
		if b.count > MaxLeases {
			return sqlstate.Errorf(sqlstate.ConfigurationLimitExceeded, "cannot lease more than %d worker IDs in one database", MaxLeases).
				WithHint("Call seqd.release for worker IDs that are no longer needed.")
		}
	}
	if old == nil {
		old = &number{}
	}
	b.last.Token, b.last.touched = max(b.last.Token+1, date), true
	id.Token = b.last.Token
	pool[id.Number], b.lowest[id.Pool] = &number{WorkerID: id, touched: true}, id.Number+1
	b.put(&id, old.version)
	c.leased = &id
	return nil
}

func (b *batch) put(id *engine.WorkerID, expect uint64) {
	o := id.Object()
	b.writes[o.Key()] = &engine.Put{Object: o, Expect: expect}
}

func (b *batch) drop(n *number) {
	key := n.Object().Key()
	b.writes[key] = &engine.Drop{Key: key, Expect: n.version}
}

// list returns the batch's writes, including the removal of expired leases.
func (b *batch) list() []engine.Write {
	for _, pool := range b.pools {
		for _, n := range pool {
			if n.expired && !n.touched {
				b.drop(n)
			}
		}
	}
	if b.last.touched {
		b.put(&engine.WorkerID{Number: engine.LastToken, Token: b.last.Token}, b.last.version)
	}
	return slices.SortedFunc(maps.Values(b.writes), func(x, y engine.Write) int {
		a, b := engine.KeyOf(x), engine.KeyOf(y)
		return cmp.Or(cmp.Compare(a.OID, b.OID), cmp.Compare(a.Provider, b.Provider))
	})
}

// finish records the outcome of a batch and answers its requests. If the outcome is unknown, the batch may still
// commit at any later time. The leases that the batch removes are then marked as revoked, because a client could
// otherwise renew a lease that is about to disappear.
func (p *Pools) finish(b *batch, err error) {
	p.mu.Lock()
	if outcome := sqlstate.OutcomeOf(err); outcome != sqlstate.NotCommitted {
		for l := range b.ended {
			if outcome == sqlstate.Unknown {
				p.renewed[l] = revoked
			} else {
				delete(p.renewed, l)
			}
		}
		for _, c := range b.changes {
			if c.request.Do == engine.WorkerLease {
				p.renewed[lease{b.database, c.leased.Token}] = b.begun
			}
		}
	}
	p.removing = nil
	close(p.batchDone)
	p.mu.Unlock()
	for _, c := range b.changes {
		c.done <- err
	}
}
