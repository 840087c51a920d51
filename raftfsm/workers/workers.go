// Package workers leases worker IDs on the leader: numbers from 0 up that nobody else has as long as
// they are renewed, for generators of IDs that need one for each process.
//
// Who has which number is in the state (engine.WorkerID), so it outlives leaders and restarts. Time is
// measured by the leader alone, with a clock that knows nothing of the date. A renewal is in its memory
// only, and costs no log entry. A new leader doesn't know the renewals of its predecessor. So it counts
// each lease from the moment in which it began to serve, which is after the last renewal that the
// predecessor has acknowledged. It counts those of a database that is a copy from when it first saw them.
//
// A lease that is over is removed from the state soon, or a new leader would give it its time anew.
//
// The holder counts from the moment before it asked, which is earlier than the leader's. Clocks may go at
// different rates: the number goes to somebody else only when a tenth of the time more is over.
package workers

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// Config is what Pools needs of the node.
type Config struct {
	// Now reads a clock that goes on while the machine is suspended.
	Now func() time.Duration
	// Date makes tokens greater than those of a state that was lost, and does nothing else.
	Date func() time.Time
	// Catalog returns the newest state. On a leader that serves it has all that was committed.
	Catalog func() *engine.Catalog
	// Commit returns when the change is part of Catalog. It fails on a node that does not lead.
	Commit func(context.Context, *engine.Commit) error
	// Confirm returns nil if this node was the leader at some moment during the call.
	Confirm func(context.Context) error
}

// Pools leases the numbers of all pools of all databases while this node leads.
type Pools struct {
	config Config

	mu      sync.Mutex
	begun   time.Duration           // when this leadership began
	used    map[engine.OID]bool     // the databases that may have leases
	renewed map[lease]time.Duration // when, in this leadership
	queue   []*change               // leases and releases, which change the state
	busy    bool                    // somebody goes through the queue
	given   map[lease]bool          // leases that the batch under way ends
	settled chan struct{}           // closed when that batch has ended
}

// lease names a lease: no two of a database have the same token.
type lease struct {
	database engine.OID
	token    int64
}

// revoked is the renewal time of a lease that can no longer be renewed. It is so long ago that the
// lease has expired.
const revoked = time.Duration(math.MinInt64 / 2)

// New returns Pools that know of no leadership yet.
func New(c Config) *Pools { return &Pools{config: c} }

// Start begins a leadership. Nothing may be asked of Pools before the first one.
func (p *Pools) Start() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.begun, p.renewed = p.config.Now(), map[lease]time.Duration{}
	p.used = map[engine.OID]bool{}
	for db := range p.config.Catalog().Databases {
		for range db.WorkerIDs {
			p.used[db.OID] = true
			break
		}
	}
}

// Sweep removes leases that are over. The leader calls it from time to time.
func (p *Pools) Sweep() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for database := range p.used {
		db, ok := p.config.Catalog().DatabaseByOID(database)
		if !ok {
			delete(p.used, database)
			maps.DeleteFunc(p.renewed, func(l lease, _ time.Duration) bool { return l.database == database })
			continue
		}
		for id := range db.WorkerIDs {
			if id.Number != engine.LastToken && p.free(database, id) {
				p.put(&change{database: database, done: make(chan error, 1)})
				break
			}
		}
	}
}

// Do carries out a request. Like the functions of Config it fails on a node that does not lead.
func (p *Pools) Do(ctx context.Context, database engine.OID, q engine.WorkerRequest) ([]engine.LeasedID, error) {
	switch q.Do {
	case engine.WorkerRenew:
		return nil, p.renew(ctx, database, q.ID)
	case engine.WorkerList:
		if err := p.config.Confirm(ctx); err != nil {
			return nil, err
		}
		return p.list(database), nil
	case engine.WorkerLease, engine.WorkerRelease:
		return p.change(ctx, database, q)
	}
	return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, "this node does not know action %d with worker IDs", q.Do)
}

// renew notes that the holder of an ID is still there.
func (p *Pools) renew(ctx context.Context, database engine.OID, id engine.WorkerID) error {
	name := lease{database, id.Token}
	for {
		p.mu.Lock()
		if !p.given[name] {
			break
		}
		settled := p.settled
		p.mu.Unlock()
		select {
		case <-settled:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	held := false
	if db, ok := p.config.Catalog().DatabaseByOID(database); ok {
		now, _ := db.WorkerID(id.Pool, id.Number)
		held = now != nil && now.Token == id.Token && p.renewed[name] != revoked
	}
	if held {
		p.renewed[name] = p.config.Now()
	}
	p.mu.Unlock()
	// Only a leader knows the newest state, and only its memory counts.
	if err := p.config.Confirm(ctx); err != nil || held {
		return err
	}
	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "the lease of worker ID %d of pool %q is over", id.Number, id.Pool).
		WithDetail("It was released, or not renewed in time. Somebody else may have the number now.").
		WithHint("Stop to use the number, and take another one with seqd.lease.")
}

func (p *Pools) list(database engine.OID) []engine.LeasedID {
	db, ok := p.config.Catalog().DatabaseByOID(database)
	if !ok {
		return nil
	}
	var all []engine.LeasedID
	p.mu.Lock()
	p.meet(db)
	for id := range db.WorkerIDs {
		if left := p.left(database, id).Milliseconds(); id.Number != engine.LastToken && left > 0 {
			all = append(all, engine.LeasedID{WorkerID: *id, Remaining: left})
		}
	}
	p.mu.Unlock()
	slices.SortFunc(all, func(a, b engine.LeasedID) int {
		return cmp.Or(cmp.Compare(a.Pool, b.Pool), cmp.Compare(a.Number, b.Number))
	})
	return all
}

// meet is called before the leases of a database are looked at. Those of one that was made in this
// leadership came with the copy, and count from now. mu must be held.
func (p *Pools) meet(db *engine.Database) {
	if p.used[db.OID] {
		return
	}
	p.used[db.OID] = true
	for id := range db.WorkerIDs {
		p.renewed[lease{db.OID, id.Token}] = p.config.Now()
	}
}

// left returns how long a lease goes on without being renewed; less than 0: it has ended. mu must be
// held.
func (p *Pools) left(database engine.OID, id *engine.WorkerID) time.Duration {
	since, ok := p.renewed[lease{database, id.Token}]
	if !ok {
		since = p.begun
	}
	return since + time.Duration(id.Millis)*time.Millisecond - p.config.Now()
}

// free tells whether the number may go to somebody else.
func (p *Pools) free(database engine.OID, id *engine.WorkerID) bool {
	return p.left(database, id) < -time.Duration(id.Millis)*time.Millisecond/10
}
