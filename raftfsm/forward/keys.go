package forward

import (
	"context"
	"slices"
	"sync"
	"time"

	"seqd/engine"
	"seqd/raftfsm/allocator"
)

// Advisory locks protect resources outside seqd, so a session must be notified if it loses one. In this file they
// are called keys, and a grant is the leader's time-limited confirmation of a key. Three rules ensure the
// notification:
//
//   - A grant is valid for lockLifetime from the moment it was requested, and the node renews it every
//     lockRenewInterval. The leader releases a key only after the longer allocator.LockLease.
//   - A new leader at first grants keys only to the sessions that held them (see allocator.StartGracePeriod).
//   - An expired grant is never trusted or renewed, and its session is notified.
//
// Like the leader lease, these rules assume that clocks run at about the same rate.
const (
	lockRenewInterval = 2 * time.Second
	lockLifetime      = 6 * time.Second
	// staleTries is the number of consecutive outdated grants after which a try-lock request fails.
	staleTries = 3
)

// ownedKey is an advisory lock that a session holds or is requesting.
type ownedKey struct {
	owner     uint32
	key       engine.LockKey
	exclusive bool
}

// keyGrant is the leader's latest time-limited grant of an advisory lock.
type keyGrant struct {
	until  time.Duration // Reading of the node's clock at which the grant expires.
	from   *route        // Leader that made the grant.
	lost   bool
	onLost func() // Notifies the session that the lock was lost.
}

// live reports whether the grant can still be used. A leader never expires the locks of its own sessions, so their
// grants remain usable past their lifetime as long as the same leader confirms them. Without this exception,
// pausing a single-node server would terminate its sessions.
func (g *keyGrant) live(now time.Duration, r *route) bool {
	return !g.lost && (now < g.until || r.self && r == g.from)
}

// keys tracks the advisory locks that the sessions on this node hold.
type keys struct {
	mu    sync.Mutex
	held  map[uint32]map[ownedKey]*keyGrant // Keyed by session.
	round chan struct{}                     // Non-nil while a renewal is in progress; closed when it finishes.
	wake  chan struct{}                     // Wakes maintainKeys after a leader change or when a renewal is due.
	soon  bool                              // A wakeup is scheduled within lockRenewInterval.
}

// LockKey acquires a lock for a session on this node (see allocator.LockKey). It calls lost if the lock is later
// lost. If try is set, LockKey does not wait, and got is false if the lock is unavailable.
func (b *Backend) LockKey(ctx context.Context, owner uint64, key engine.LockKey, exclusive, try bool, lost func()) (got bool, err error) {
	k := ownedKey{uint32(owner), key, exclusive}
	for attempts := 1; ; attempts++ {
		g := &keyGrant{onLost: lost}
		var index uint64
		err = b.run(ctx, &operation{
			kind: kindLockKey, waits: true,
			request: func() *request { return &request{owner: k.owner, keys: []ownedKey{k}, try: try} },
			local: func(ctx context.Context) (err error) {
				got, err = b.node.LockKey(ctx, owner, key, allocator.KeyRequest{Exclusive: exclusive, Try: try})
				return err
			},
			answer: func(p *reply) { got, index = p.body.bool(), p.applied },
			before: func(r *route) error {
				g.from, g.until = r, b.node.Now()+lockLifetime
				return nil
			},
		})
		if got {
			err = b.caughtUp(ctx, index, err)
		}
		if err == nil && (!got || !key.Renewed() || b.addKey(k, g)) {
			return got, nil
		}
		if err == nil && try && attempts == staleTries {
			err = b.errNoLeader(nil)
		}
		if err != nil {
			if g.from != nil {
				b.releaseKey(k) // The leader may have granted the lock despite the error.
			}
			return false, err
		}
		// The grant is outdated, so ask again. If the session still holds the lock, the reply is immediate.
	}
}

// addKey records a grant. It returns false if the grant came from a previous leader or is too old to be renewed in
// time, which can happen after a long wait or a pause. Most locks are released quickly, so the first renewal is
// deferred by lockRenewInterval.
func (b *Backend) addKey(key ownedKey, g *keyGrant) bool {
	k := &b.keys
	k.mu.Lock()
	defer k.mu.Unlock()
	if g.until-b.node.Now() < lockLifetime-lockRenewInterval || g.from != b.route.Load() {
		return false
	}
	if k.held[key.owner] == nil {
		k.held[key.owner] = map[ownedKey]*keyGrant{}
	}
	k.held[key.owner][key] = g
	if !k.soon {
		k.soon = true
		time.AfterFunc(lockRenewInterval, func() {
			k.mu.Lock()
			k.soon = false
			k.mu.Unlock()
			k.signal()
		})
	}
	return true
}

// heldKeys returns the advisory locks of a session. It fails if one was lost or has expired. overdue reports that a
// grant is past its lifetime, so that only the leader can confirm that the lock is still held.
func (b *Backend) heldKeys(owner uint32) (list []allocator.HeldKey, overdue bool, err error) {
	var expired []ownedKey
	b.keys.mu.Lock()
	if held := b.keys.held[owner]; len(held) > 0 {
		now, r := b.node.Now(), b.route.Load()
		for key, g := range held {
			if !g.live(now, r) {
				expired = append(expired, key)
			}
			list, overdue = append(list, allocator.HeldKey{Key: key.key, Exclusive: key.exclusive}), overdue || now >= g.until
		}
	}
	b.keys.mu.Unlock()
	if len(expired) > 0 {
		b.keys.lose(expired)
		return nil, false, allocator.ErrLocksLost
	}
	return list, overdue, nil
}

// UnlockKey releases a lock that was taken with LockKey. If its grant has expired, the session is first notified of
// the loss.
func (b *Backend) UnlockKey(owner uint64, key engine.LockKey, exclusive bool) {
	k := ownedKey{uint32(owner), key, exclusive}
	b.keys.mu.Lock()
	g, round := b.keys.held[k.owner][k], b.keys.round
	expired := g != nil && !g.lost && !g.live(b.node.Now(), b.route.Load())
	delete(b.keys.held[k.owner], k)
	if len(b.keys.held[k.owner]) == 0 {
		delete(b.keys.held, k.owner)
	}
	b.keys.mu.Unlock()
	if expired {
		g.onLost()
	}
	if round != nil {
		<-round // Wait, or the renewal in progress could reacquire the lock after its release.
	}
	b.releaseKey(k)
}

// releaseKey asks the leader to release a lock. Errors are ignored, because the leader releases the lock anyway
// when its lease expires.
func (b *Backend) releaseKey(k ownedKey) {
	ctx, cancel := context.WithTimeout(b.ctx, b.callTimeout)
	defer cancel()
	_ = b.run(ctx, &operation{
		kind:    kindUnlockKey,
		request: func() *request { return &request{owner: k.owner, keys: []ownedKey{k}} },
		local: func(context.Context) error {
			b.node.UnlockKey(uint64(k.owner), k.key, k.exclusive)
			return nil
		},
		answer: func(*reply) {},
	})
}

func (k *keys) signal() {
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// where returns the locks that are not lost and whose grants satisfy match. k.mu must be held.
func (k *keys) where(match func(*keyGrant) bool) (list []ownedKey) {
	for _, held := range k.held {
		for key, g := range held {
			if !g.lost && match(g) {
				list = append(list, key)
			}
		}
	}
	return list
}

// lose marks locks as lost and notifies their sessions. A lost lock stays in k.held until its session unlocks it,
// so that the session cannot commit.
func (k *keys) lose(list []ownedKey) {
	for _, key := range list {
		k.mu.Lock()
		g := k.held[key.owner][key]
		first := g != nil && !g.lost
		if first {
			g.lost = true
		}
		k.mu.Unlock()
		if first {
			g.onLost()
		}
	}
}

// maintainKeys renews this node's advisory locks until the Backend is closed. It notifies each new leader once the
// node has reclaimed all of them.
func (b *Backend) maintainKeys() {
	var reported *route
	for {
		r := b.route.Load()
		held, err := b.renewAllKeys(r)
		if err == nil && r != reported {
			if err = b.reportReclaimed(b.ctx, r); err == nil {
				reported = r
			}
		}
		wait := lockRenewInterval
		switch {
		case err != nil && (held || r.self || r.client != nil):
			wait = retryEvery
		case !held:
			wait = time.Hour // Sleep until a session acquires a lock or the leader changes.
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-b.keys.wake:
		case <-b.ctx.Done():
			timer.Stop()
			return
		}
		timer.Stop()
	}
}

// renewAllKeys renews all advisory locks. held reports whether there are any. After an error, the locks whose
// grants have expired are marked as lost.
func (b *Backend) renewAllKeys(r *route) (held bool, err error) {
	k, now := &b.keys, b.node.Now()
	limit := lockRenewInterval
	k.mu.Lock()
	round := make(chan struct{})
	k.round = round
	list := k.where(func(g *keyGrant) bool {
		if g.until > now {
			limit = min(limit, g.until-now) // Time out by the expiry, so that the session is notified promptly.
		}
		return true
	})
	k.mu.Unlock()
	for some := range slices.Chunk(list, maxKeys) {
		if err = b.renewKeys(r, some, limit); err != nil {
			break
		}
	}
	now = b.node.Now()
	k.mu.Lock()
	expired := k.where(func(g *keyGrant) bool { return err != nil && now >= g.until })
	k.round = nil
	k.mu.Unlock()
	k.lose(expired)
	close(round)
	return len(list) > 0, err
}

// renewKeys renews a list of locks with one request. A renewal is valid only if the reply arrives before the
// previous grant expires. Otherwise another session may have held the lock in between.
func (b *Backend) renewKeys(r *route, list []ownedKey, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(r.ctx, limit)
	defer cancel()
	asked := b.node.Now()
	kept, err := b.askKeys(ctx, r, list)
	if err != nil {
		return err
	}
	var lost []ownedKey
	b.keys.mu.Lock()
	now := b.node.Now()
	for i, key := range list {
		switch g := b.keys.held[key.owner][key]; {
		case g == nil:
		case kept[i] && g.live(now, r):
			g.from, g.until = r, asked+lockLifetime
		default:
			lost = append(lost, key)
		}
	}
	b.keys.mu.Unlock()
	b.keys.lose(lost)
	return nil
}

// reclaimKeys reclaims a session's advisory locks from a new leader, without waiting for the next periodic renewal.
func (b *Backend) reclaimKeys(ctx context.Context, owner uint64) error {
	held, _, err := b.heldKeys(uint32(owner))
	for some := range slices.Chunk(held, maxKeys) {
		list := make([]ownedKey, len(some))
		for i, k := range some {
			list[i] = ownedKey{uint32(owner), k.Key, k.Exclusive}
		}
		if ctx.Err() != nil || b.renewKeys(b.route.Load(), list, lockRenewInterval) != nil {
			break // The leader will detect the missing locks when it checks the session's list.
		}
	}
	return err
}

// askKeys asks the leader to renew or reclaim locks, and reports for each one whether its session still holds it.
func (b *Backend) askKeys(ctx context.Context, r *route, list []ownedKey) (kept []bool, err error) {
	switch {
	case r.self:
		for _, k := range list {
			ok, err := b.node.LockKey(ctx, uint64(k.owner), k.key, allocator.KeyRequest{Exclusive: k.exclusive, Again: true})
			if err != nil {
				return nil, err
			}
			kept = append(kept, ok)
		}
		return kept, nil
	case r.client == nil:
		return nil, errLeaderUnknown
	}
	p, err := b.ask(ctx, r, kindRenewKeys, &request{keys: list})
	if err != nil {
		return nil, err
	}
	for range list {
		kept = append(kept, p.body.bool())
	}
	return kept, p.body.end()
}

// reportReclaimed notifies a leader that this node has reclaimed all of its advisory locks.
func (b *Backend) reportReclaimed(ctx context.Context, r *route) error {
	switch {
	case r.self:
		return b.node.KeysReclaimed(b.name)
	case r.client == nil:
		return errLeaderUnknown
	}
	ctx, cancel := context.WithTimeout(ctx, lockRenewInterval)
	defer cancel()
	defer context.AfterFunc(r.ctx, cancel)()
	if _, err := b.ask(ctx, r, kindReclaimed, &request{node: b.name}); err != nil && !r.old.Load() {
		return err
	}
	return nil
}

// Depart notifies the leader at addr that this node holds no advisory locks. A leader that is shutting down calls
// it after Close and the leadership transfer, so that its successor does not wait for it.
func (b *Backend) Depart(ctx context.Context, addr string) {
	// If this fails, the grace period simply runs its full length.
	_ = b.reportReclaimed(ctx, &route{addr: addr, client: b.dial(addr), ctx: ctx})
}
