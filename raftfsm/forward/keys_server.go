package forward

import (
	"context"
	"encoding/binary"
	"time"

	"seqd/engine"
	"seqd/raftfsm/allocator"
)

// This file contains the leader's side of the advisory lock protocol that keys.go describes, and the wire encoding
// of engine.LockKey.

// lockKey acquires a lock, such as an advisory lock, for a session on another node (request kindLockKey).
func (s *Server) lockKey(ctx context.Context, q *request) ([]byte, error) {
	k := q.keys[0]
	owner := s.gateways.owner(q.gateway, k.owner)
	done, err := s.gateways.serialize(ctx, owner)
	if err != nil {
		return nil, err
	}
	defer done()
	got, err := s.grantKey(ctx, q.gateway, k, allocator.KeyRequest{Exclusive: k.exclusive, Try: q.try})
	if err != nil {
		return nil, err
	}
	if got && ctx.Err() != nil {
		// The caller has canceled and does not know that it got the lock.
		_ = s.gateways.freeKey(context.Background(), leasedKey{owner, k.key, k.exclusive}) // It fails only if canceled.
		return nil, allocator.Canceled(ctx)
	}
	return appendBool(nil, got), nil
}

// renewKeys renews or reacquires the advisory locks of another node's sessions (request kindRenewKeys). The reply
// states for each lock whether its session holds it.
func (s *Server) renewKeys(ctx context.Context, q *request) ([]byte, error) {
	var answer []byte
	for _, k := range q.keys {
		ok, err := s.grantKey(ctx, q.gateway, k, allocator.KeyRequest{Exclusive: k.exclusive, Again: true})
		if err != nil {
			return nil, err
		}
		answer = appendBool(answer, ok)
	}
	return answer, nil
}

// grantKey acquires a lock for a session on another node. The lock is released automatically unless that node
// renews it within allocator.LockLease.
func (s *Server) grantKey(ctx context.Context, gateway uint64, k ownedKey, r allocator.KeyRequest) (bool, error) {
	key := leasedKey{s.gateways.owner(gateway, k.owner), k.key, k.exclusive}
	// If the session already has a lease on this lock, extend the lease first. Otherwise the old lease could expire
	// just after the LockKey call, and release the renewed lock.
	s.gateways.extendKey(gateway, key, false)
	got, err := s.node.LockKey(ctx, key.owner, k.key, r)
	if got {
		s.gateways.extendKey(gateway, key, true)
	}
	return got, err
}

// unlockKey releases a lock that a session on another node took with Server.lockKey (request kindUnlockKey).
func (s *Server) unlockKey(ctx context.Context, q *request) ([]byte, error) {
	k := q.keys[0]
	return nil, s.gateways.freeKey(ctx, leasedKey{s.gateways.owner(q.gateway, k.owner), k.key, k.exclusive})
}

// reclaimed records that another node has reacquired all of its advisory locks after a leader change (request
// kindReclaimed).
func (s *Server) reclaimed(_ context.Context, q *request) ([]byte, error) {
	return nil, s.node.KeysReclaimed(q.node)
}

// leasedKey is a lock held by a session on another node, for example an advisory lock. The lock expires unless that
// node renews it.
type leasedKey struct {
	owner     uint64
	key       engine.LockKey
	exclusive bool
}

// extendKey restarts the timer that releases a remote session's lock when its lease expires. If the lock has no
// timer yet, extendKey starts one only if "create" is true.
func (g *gateways) extendKey(gateway uint64, k leasedKey, create bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	old := g.keys[k]
	if old != nil {
		old.Stop()
	} else if !create || gateway == g.own {
		return
	}
	var lease *time.Timer
	lease = time.AfterFunc(allocator.LockLease, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.keys[k] == lease {
			delete(g.keys, k)
			g.node.UnlockKey(k.owner, k.key, k.exclusive)
		}
	})
	g.keys[k] = lease
}

// freeKey releases a lock and stops its lease timer, unless the request has been abandoned. See also gateways.unlock.
func (g *gateways) freeKey(ctx context.Context, k leasedKey) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := abandoned(ctx); err != nil {
		return err
	}
	if lease := g.keys[k]; lease != nil {
		lease.Stop()
		delete(g.keys, k)
	}
	g.node.UnlockKey(k.owner, k.key, k.exclusive)
	return nil
}

// maxKeys is the maximum number of advisory locks that one request can renew.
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
