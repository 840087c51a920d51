package forward

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"seqd/engine"
	"seqd/raftfsm/allocator"
)

// Keys (advisory locks) protect things that seqd does not know, so a session must hear of it if it
// loses one. Three rules see to that:
//
//   - A node asks the leader for the keys of its sessions again and again. The leader frees the
//     keys of a node that it does not hear from.
//   - A new leader first gives keys only to sessions that had them, until all nodes have had the
//     time to ask.
//   - A session whose key could not be had again is told before another session can get the key.
//
// The times below assume, as the lease does, that clocks run at about the same rate.
const (
	keepEvery = 2 * time.Second // how often a node asks again
	keepMost  = 6 * time.Second // after so long without an answer sessions are told that their keys are lost
	// keyLease is how long a leader keeps the keys of a node that it does not hear from. A new
	// leader makes others wait as long (node.keyGrace).
	keyLease = 8 * time.Second
)

// ownedKey is a key that a session holds or asks for.
type ownedKey struct {
	owner     uint32
	key       engine.LockKey
	exclusive bool
}

// keys has the keys that sessions of this node hold. The value of each is called when the key is
// lost.
type keys struct {
	mu    sync.Mutex
	held  map[ownedKey]func()
	sure  time.Time     // all keys were confirmed by a round that began then
	round chan struct{} // not nil: the leader is being asked for them again; closed at the end of that
	wake  chan struct{} // gets a value when there may be a new leader, or a first key
	soon  bool          // wake will get a value within keepEvery
}

// LockKey gives a session of this node a key (see allocator.LockKey). It calls lost if the key
// can't be kept. With try it does not wait, and got is false if the key can't be had now.
func (b *Backend) LockKey(ctx context.Context, owner uint64, key engine.LockKey, exclusive, try bool, lost func()) (got bool, err error) {
	k := ownedKey{uint32(owner), key, exclusive}
	asked := time.Now()
	elsewhere := false
	err = b.run(ctx, &operation{
		kind: kindLockKey, waits: true,
		request: func() *request { return &request{owner: k.owner, keys: []ownedKey{k}, try: try} },
		local: func(ctx context.Context) (err error) {
			got, err = b.node.LockKey(ctx, owner, key, allocator.KeyRequest{Exclusive: exclusive, Try: try})
			return err
		},
		answer: func(p *reply) { got = p.body.bool() },
		before: func(*route) { elsewhere, asked = true, time.Now() },
	})
	switch {
	case err != nil && elsewhere:
		b.giveBack(k) // the leader may have given it, and its answer got lost
	case got && key.Kept():
		b.keys.keep(k, asked, lost)
	}
	return got, err
}

// keep notes a key that the leader gave when it was asked at a time. Most keys are given back
// soon, so nobody asks for them again before keepEvery.
func (k *keys) keep(key ownedKey, asked time.Time, lost func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.held) == 0 {
		k.sure = asked
	}
	k.held[key] = lost
	if !k.soon {
		k.soon = true
		time.AfterFunc(keepEvery, func() {
			k.mu.Lock()
			k.soon = false
			k.mu.Unlock()
			k.look()
		})
	}
}

// UnlockKey gives a key back.
func (b *Backend) UnlockKey(owner uint64, key engine.LockKey, exclusive bool) {
	k := ownedKey{uint32(owner), key, exclusive}
	b.keys.mu.Lock()
	delete(b.keys.held, k)
	round := b.keys.round
	b.keys.mu.Unlock()
	if round != nil {
		<-round // else the leader could be asked for the key again after it was given back
	}
	b.giveBack(k)
}

// giveBack tells the leader that a key is free. A leader that can't be reached frees it by itself
// (keyLease).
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

// begin starts a round of asking again, and returns the keys that are held.
func (k *keys) begin() []ownedKey {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.round = make(chan struct{})
	return slices.Collect(maps.Keys(k.held))
}

// end ends a round that began at began. complete says that the leader was asked for all keys. If
// that has not happened for keepMost, all keys are lost.
func (k *keys) end(began time.Time, complete bool) {
	k.mu.Lock()
	if complete {
		k.sure = began
	}
	var late []ownedKey
	if time.Since(k.sure) > keepMost {
		late = slices.Collect(maps.Keys(k.held))
	}
	close(k.round)
	k.round = nil
	k.mu.Unlock()
	for _, key := range late {
		k.lose(key)
	}
}

// keep asks the leader for this node's keys again and again.
func (b *Backend) keep() {
	for {
		wait := keepEvery
		switch held, complete := b.keepAll(); {
		case !held:
			wait = time.Hour // or until a session gets a key
		case !complete:
			wait = retryEvery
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

// keepAll asks for all keys again. held tells whether there are any, complete whether all were
// asked for.
func (b *Backend) keepAll() (held, complete bool) {
	began, list := time.Now(), b.keys.begin()
	held, complete = len(list) > 0, true
	for len(list) > 0 {
		n := min(len(list), maxKeys)
		kept, err := b.keepSome(list[:n])
		if err != nil {
			complete = false
			break
		}
		for i, ok := range kept {
			if !ok {
				b.keys.lose(list[i])
			}
		}
		list = list[n:]
	}
	b.keys.end(began, complete)
	return held, complete
}

func (b *Backend) keepSome(list []ownedKey) (kept []bool, err error) {
	ctx, cancel := context.WithTimeout(b.ctx, keepEvery)
	defer cancel()
	r := b.route.Load()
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

// lose forgets a key and tells its session that it is lost.
func (k *keys) lose(key ownedKey) {
	k.mu.Lock()
	lost := k.held[key]
	delete(k.held, key)
	k.mu.Unlock()
	if lost != nil {
		lost()
	}
}

// maxKeys is how many keys one request is about at most.
const maxKeys = 1 << 10

func appendKeys(b []byte, list []ownedKey) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, k := range list {
		b = appendBool(appendKey(binary.AppendUvarint(b, uint64(k.owner)), k.key), k.exclusive)
	}
	return b
}

func appendKey(b []byte, k engine.LockKey) []byte {
	b = binary.AppendUvarint(append(b, byte(k.Class)), uint64(k.Database))
	b = binary.AppendUvarint(binary.AppendUvarint(b, k.Number), uint64(k.Schema))
	return appendBytes(b, k.Name)
}

func (r *reader) key() engine.LockKey {
	return engine.LockKey{
		Class: engine.LockClass(r.byte()), Database: engine.OID(r.uint32()), Number: r.uint(),
		Schema: engine.OID(r.uint32()), Name: r.string(),
	}
}

func (r *reader) keys() []ownedKey {
	list := make([]ownedKey, r.count(maxKeys))
	if len(list) == 0 {
		r.fail()
	}
	for i := range list {
		list[i] = ownedKey{owner: r.uint32(), key: r.key(), exclusive: r.bool()}
	}
	return list
}

// lockKey answers kindLockKey.
func (s *Server) lockKey(ctx context.Context, q *request) ([]byte, error) {
	k := q.keys[0]
	owner := s.gateways.owner(q.gateway, k.owner)
	done, err := s.gateways.asks(ctx, owner)
	if err != nil {
		return nil, err
	}
	defer done()
	got, err := s.node.LockKey(ctx, owner, k.key, allocator.KeyRequest{Exclusive: k.exclusive, Try: q.try})
	if err != nil {
		return nil, err
	}
	if got && ctx.Err() != nil {
		s.node.UnlockKey(owner, k.key, k.exclusive) // the caller has given up and does not know that it has the key
		return nil, allocator.Canceled(ctx)
	}
	if got {
		s.gateways.keeps(q.gateway, owner)
	}
	return appendBool(nil, got), nil
}

// keepKeys answers kindKeepKeys.
func (s *Server) keepKeys(ctx context.Context, q *request) ([]byte, error) {
	var answer []byte
	for _, k := range q.keys {
		owner := s.gateways.owner(q.gateway, k.owner)
		ok, err := s.node.LockKey(ctx, owner, k.key, allocator.KeyRequest{Exclusive: k.exclusive, Again: true})
		if err != nil {
			return nil, err
		}
		if ok {
			s.gateways.keeps(q.gateway, owner)
		}
		answer = appendBool(answer, ok)
	}
	return answer, nil
}

// unlockKey answers kindUnlockKey.
func (s *Server) unlockKey(_ context.Context, q *request) ([]byte, error) {
	k := q.keys[0]
	s.node.UnlockKey(s.gateways.owner(q.gateway, k.owner), k.key, k.exclusive)
	return nil, nil
}

// keeps notes that a session of a gateway has a key, and that the gateway lives.
func (g *gateways) keeps(id, owner uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if id == g.own {
		return
	}
	w := g.get(id)
	w.keyOwners[owner] = struct{}{}
	if w.lease == nil {
		w.lease = time.AfterFunc(keyLease, func() { g.freeKeys(w) })
	} else {
		w.lease.Reset(keyLease)
	}
}

// freeKeys frees the keys of a gateway that this node has not heard from.
func (g *gateways) freeKeys(w *gateway) {
	g.mu.Lock()
	owners := w.keyOwners
	w.keyOwners = map[uint64]struct{}{}
	g.mu.Unlock()
	for owner := range owners {
		g.node.UnlockKeys(owner)
	}
}
