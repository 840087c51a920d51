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

// A fleet starts all of its processes at once, and each takes a number. So whatever has come while one
// commit was under way goes into the next one together.

// Most is how many worker IDs of a database can be leased at a time.
const Most = 10_000

// change is a request that changes the state.
type change struct {
	database engine.OID
	request  engine.WorkerRequest
	leased   *engine.WorkerID // the outcome of this one, once it is committed
	done     chan error
}

// change puts a request into the queue, and returns its outcome.
func (p *Pools) change(ctx context.Context, database engine.OID, q engine.WorkerRequest) ([]engine.LeasedID, error) {
	c := &change{database: database, request: q, done: make(chan error, 1)}
	p.mu.Lock()
	p.put(c)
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

// withdraw removes a change from the queue. It reports false if a batch has already taken the change.
func (p *Pools) withdraw(c *change) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.queue, c)
	if i >= 0 {
		p.queue = slices.Delete(p.queue, i, i+1)
	}
	return i >= 0
}

// put puts a change into the queue. mu must be held.
func (p *Pools) put(c *change) {
	p.queue = append(p.queue, c)
	if !p.busy {
		p.busy = true
		go p.work()
	}
}

// work goes through the queue, and ends with it.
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
			err = p.config.Confirm(context.Background()) // that nothing had to be done is only known to a leader
		}
		p.settle(b, err)
	}
}

// batch is a commit for several requests of one database.
type batch struct {
	database engine.OID
	begun    time.Duration
	changes  []*change
	writes   map[engine.Key]engine.Write
	ended    map[lease]bool
	pools    map[string]map[int64]*number
	lowest   map[string]int64 // below it no number of the pool is free
	last     number           // the record of LastToken
	count    int
}

// number is a number that somebody has, or had.
type number struct {
	engine.WorkerID
	version uint64
	touched bool // by this batch
	over    bool // its time is
}

// next makes a batch of all in the queue that is for the same database as the first. mu must be held.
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
	p.queue, p.given, p.settled = rest, b.ended, make(chan struct{})
	return b
}

// read notes which numbers are leased. mu must be held.
func (p *Pools) read(b *batch, db *engine.Database) {
	p.meet(db)
	for id, version := range db.WorkerIDs {
		n := &number{WorkerID: *id, version: version}
		switch {
		case id.Number == engine.LastToken:
			b.last = *n
			continue
		case p.free(b.database, id):
			b.ended[lease{b.database, id.Token}] = true
			n.over = true
		}
		if b.pools[id.Pool] == nil {
			b.pools[id.Pool] = map[int64]*number{}
		}
		b.pools[id.Pool][id.Number] = n
		if !n.over {
			b.count++
		}
	}
}

// add carries out a request within the batch.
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
	default: // of Sweep
		return nil
	}
	if pool == nil {
		pool = map[int64]*number{}
		b.pools[id.Pool] = pool
	}
	id.Number = b.lowest[id.Pool]
	for n := pool[id.Number]; n != nil && (n.touched || !n.over); n = pool[id.Number] {
		id.Number++
	}
	old := pool[id.Number]
	if old == nil || old.over {
		if b.count++; b.count > Most {
			return sqlstate.Errorf(sqlstate.ConfigurationLimitExceeded, "%d worker IDs are leased in this database, and there can't be more", Most).
				WithHint("Processes that end can release theirs with seqd.release.")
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

// list returns all writes of the batch, which also removes the leases that are over.
func (b *batch) list() []engine.Write {
	for _, pool := range b.pools {
		for _, n := range pool {
			if n.over && !n.touched {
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

// settle ends a batch, and answers its requests. A batch whose outcome is unknown may commit at any
// later time, so the leases that it ends must never be renewed again.
func (p *Pools) settle(b *batch, err error) {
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
	p.given = nil
	close(p.settled)
	p.mu.Unlock()
	for _, c := range b.changes {
		c.done <- err
	}
}
