package forward

import (
	"context"
	"slices"
	"sync"
	"time"

	"seqd/engine"
	"seqd/raftfsm/allocator"
)

// Keys (advisory locks) protect things that seqd does not know, so a session must hear of it if it
// loses one. Three rules see to that:
//
//   - A grant is valid for lockLifetime from the moment at which it was requested, and the node renews
//     it every keepEvery. The leader frees a key only after the longer allocator.LockLease.
//   - A new leader first grants keys only to the sessions that held them (see allocator.GraceKeys).
//   - A grant that has expired is never trusted or renewed. Its session is notified.
//
// Like the leader's lease, these rules assume that clocks run at about the same rate.
const (
	keepEvery    = 2 * time.Second
	lockLifetime = 6 * time.Second
	// staleTries is how many outdated grants in a row make a request fail that must not wait.
	staleTries = 3
)

// ownedKey is a key that a session holds or asks for.
type ownedKey struct {
	owner     uint32
	key       engine.LockKey
	exclusive bool
}

// keyGrant is the leader's latest grant of a key.
type keyGrant struct {
	until time.Duration // Reading of the node's clock at which the grant expires.
	from  *route        // Leader that made the grant.
	lost  bool
	tell  func() // Notifies the session of the loss.
}

// live reports whether the grant can still be used. A leader never frees the keys of its own sessions,
// so their grants can be used late, provided that the same leadership confirms them. Without this
// exception, pausing a single server would terminate its sessions.
func (g *keyGrant) live(now time.Duration, r *route) bool {
	return !g.lost && (now < g.until || r.self && r == g.from)
}

// keys has the keys that sessions of this node hold.
type keys struct {
	mu    sync.Mutex
	held  map[uint32]map[ownedKey]*keyGrant // by owner
	round chan struct{}                     // not nil: the keys are being renewed; closed at the end of that
	wake  chan struct{}                     // gets a value when there may be a new leader, or a first key
	soon  bool                              // wake will get a value within keepEvery
}

// LockKey gives a session of this node a key (see allocator.LockKey). It calls lost if the key
// can't be kept. With try it does not wait, and got is false if the key can't be had now.
func (b *Backend) LockKey(ctx context.Context, owner uint64, key engine.LockKey, exclusive, try bool, lost func()) (got bool, err error) {
	k := ownedKey{uint32(owner), key, exclusive}
	for attempts := 1; ; attempts++ {
		g := &keyGrant{tell: lost}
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
		if err == nil && (!got || !key.Kept() || b.addKey(k, g)) {
			return got, nil
		}
		if err == nil && try && attempts == staleTries {
			err = b.errNoLeader(nil)
		}
		if err != nil {
			if g.from != nil {
				b.giveBack(k) // The leader may have granted the key.
			}
			return false, err
		}
		// The grant is outdated. If the session still holds the key, the next answer comes at once.
	}
}

// addKey records a grant. It reports false if the grant is too old to be renewed in time, as after a
// long wait or a pause, or if it came from a previous leader. Most keys are released soon, so the
// first renewal is after keepEvery.
func (b *Backend) addKey(key ownedKey, g *keyGrant) bool {
	k := &b.keys
	k.mu.Lock()
	defer k.mu.Unlock()
	if g.until-b.node.Now() < lockLifetime-keepEvery || g.from != b.route.Load() {
		return false
	}
	if k.held[key.owner] == nil {
		k.held[key.owner] = map[ownedKey]*keyGrant{}
	}
	k.held[key.owner][key] = g
	if !k.soon {
		k.soon = true
		time.AfterFunc(keepEvery, func() {
			k.mu.Lock()
			k.soon = false
			k.mu.Unlock()
			k.look()
		})
	}
	return true
}

// heldKeys returns the keys of a session. It fails if one was lost or has expired. overdue reports that
// a grant is past its lifetime, so that only the leader can confirm it.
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

// UnlockKey gives a key back. If the grant has expired, the session is first notified of the loss.
func (b *Backend) UnlockKey(owner uint64, key engine.LockKey, exclusive bool) {
	k := ownedKey{uint32(owner), key, exclusive}
	b.keys.mu.Lock()
	g, round := b.keys.held[k.owner][k], b.keys.round
	expired := g != nil && !g.lost && !g.live(b.node.Now(), b.route.Load())
	if delete(b.keys.held[k.owner], k); len(b.keys.held[k.owner]) == 0 {
		delete(b.keys.held, k.owner)
	}
	b.keys.mu.Unlock()
	if expired {
		g.tell()
	}
	if round != nil {
		<-round // else the leader could be asked for the key again after it was given back
	}
	b.giveBack(k)
}

// giveBack tells the leader that a key is free. A leader that can't be reached frees it by itself.
func (b *Backend) giveBack(k ownedKey) {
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

func (k *keys) look() {
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// where returns the keys that are not lost and whose grants match. The caller holds k.mu.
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

// lose marks keys as lost and notifies their sessions. A lost key stays on the list until its session
// unlocks it, so that the session cannot commit.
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
			g.tell()
		}
	}
}

// keep renews this node's keys until the Backend is closed. It tells each new leader when the node has
// reclaimed all of them.
func (b *Backend) keep() {
	var told *route
	for {
		r := b.route.Load()
		held, err := b.keepAll(r)
		if err == nil && r != told {
			if err = b.tellReclaimed(b.ctx, r); err == nil {
				told = r
			}
		}
		wait := keepEvery
		switch {
		case err != nil && (held || r.self || r.client != nil):
			wait = retryEvery
		case !held:
			wait = time.Hour // or until a session gets a key, or the leader changes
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

// keepAll renews all keys. held reports whether there are any. After an error, the keys whose grants
// have expired are lost.
func (b *Backend) keepAll(r *route) (held bool, err error) {
	k, now := &b.keys, b.node.Now()
	limit := keepEvery
	k.mu.Lock()
	round := make(chan struct{})
	k.round = round
	list := k.where(func(g *keyGrant) bool {
		if g.until > now {
			limit = min(limit, g.until-now) // so that the session is notified on time
		}
		return true
	})
	k.mu.Unlock()
	for some := range slices.Chunk(list, maxKeys) {
		if err = b.keepSome(r, some, limit); err != nil {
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

// keepSome renews keys with one request. A renewal counts only if it arrives before the previous grant
// expires, because the key may have been free in between otherwise.
func (b *Backend) keepSome(r *route, list []ownedKey, limit time.Duration) error {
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

// regainKeys reclaims a session's keys from a new leader, without waiting for the next renewal.
func (b *Backend) regainKeys(ctx context.Context, owner uint64) error {
	held, _, err := b.heldKeys(uint32(owner))
	for some := range slices.Chunk(held, maxKeys) {
		list := make([]ownedKey, len(some))
		for i, k := range some {
			list[i] = ownedKey{uint32(owner), k.Key, k.Exclusive}
		}
		if ctx.Err() != nil || b.keepSome(b.route.Load(), list, keepEvery) != nil {
			break // The leader will find that the keys are missing.
		}
	}
	return err
}

// askKeys asks the leader whether the sessions still hold their keys.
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
		return nil, errNobody
	}
	p, err := b.ask(ctx, r, kindKeepKeys, &request{keys: list})
	if err != nil {
		return nil, err
	}
	for range list {
		kept = append(kept, p.body.bool())
	}
	return kept, p.body.end()
}

// tellReclaimed tells a leader that this node has reclaimed all of its keys.
func (b *Backend) tellReclaimed(ctx context.Context, r *route) error {
	switch {
	case r.self:
		return b.node.KeysReclaimed(b.name)
	case r.client == nil:
		return errNobody
	}
	ctx, cancel := context.WithTimeout(ctx, keepEvery)
	defer cancel()
	defer context.AfterFunc(r.ctx, cancel)()
	if _, err := b.ask(ctx, r, kindReclaimed, &request{node: b.name}); err != nil && !r.old.Load() {
		return err
	}
	return nil
}

// Depart tells the leader at addr that this node holds no keys. A leader that shuts down calls it after
// Close and after the leadership transfer, so that its successor does not wait for it.
func (b *Backend) Depart(ctx context.Context, addr string) {
	_ = b.tellReclaimed(ctx, &route{addr: addr, client: b.dial(addr), ctx: ctx}) // Otherwise the grace period runs out.
}
