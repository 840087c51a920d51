package forward

import (
	"context"
	"encoding/binary"
	"time"

	"seqd/engine"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/locktable"
)

// This file contains the leader's side of the advisory lock protocol that tag_locks.go describes, and the wire encoding
// of engine.LockTag.

// lockTag acquires a lock, such as an advisory lock, for a session on another node (request kindLockTag).
func (s *Server) lockTag(ctx context.Context, q *request) ([]byte, error) {
	k := q.tags[0]
	owner := s.gateways.owner(q.gateway, k.owner)
	done, err := s.gateways.serialize(ctx, owner)
	if err != nil {
		return nil, err
	}
	defer done()

	got, err := s.grantTag(ctx, q.gateway, k, locktable.TagRequest{Exclusive: k.exclusive, Try: q.try})
	if err != nil {
		return nil, err
	}

	if got && ctx.Err() != nil {
		// The caller has canceled and does not know that it got the lock.
		_ = s.gateways.freeTag(context.Background(), leasedTag{owner, k.tag, k.exclusive}) // It fails only if canceled.
		return nil, allocator.Canceled(ctx)
	}

	return appendBool(nil, got), nil
}

// renewTags renews or reacquires the advisory locks of another node's sessions (request kindRenewTags). The reply
// states for each lock whether its session holds it.
func (s *Server) renewTags(ctx context.Context, q *request) ([]byte, error) {
	var answer []byte
	for _, k := range q.tags {
		ok, err := s.grantTag(ctx, q.gateway, k, locktable.TagRequest{Exclusive: k.exclusive, Again: true})
		if err != nil {
			return nil, err
		}
		answer = appendBool(answer, ok)
	}

	return answer, nil
}

// grantTag acquires a lock for a session on another node. The lock is released automatically unless that node
// renews it within locktable.LockLease.
func (s *Server) grantTag(ctx context.Context, gateway uint64, k ownedTag, r locktable.TagRequest) (bool, error) {
	tag := leasedTag{s.gateways.owner(gateway, k.owner), k.tag, k.exclusive}

	// If the session already has a lease on this lock, extend the lease first. Otherwise the old lease could expire
	// just after the LockTag call, and release the renewed lock.
	s.gateways.extendTag(gateway, tag, false)
	got, err := s.node.LockTag(ctx, tag.owner, k.tag, r)
	if got {
		s.gateways.extendTag(gateway, tag, true)
	}

	return got, err
}

// unlockTag releases a lock that a session on another node took with Server.lockTag (request kindUnlockTag).
func (s *Server) unlockTag(ctx context.Context, q *request) ([]byte, error) {
	k := q.tags[0]
	return nil, s.gateways.freeTag(ctx, leasedTag{s.gateways.owner(q.gateway, k.owner), k.tag, k.exclusive})
}

// reclaimed records that another node has reacquired all of its advisory locks after a leader change (request
// kindReclaimed).
func (s *Server) reclaimed(_ context.Context, q *request) ([]byte, error) {
	return nil, s.node.LocksReclaimed(q.node)
}

// leasedTag is a lock held by a session on another node, for example an advisory lock. The lock expires unless that
// node renews it.
type leasedTag struct {
	owner     uint64
	tag       engine.LockTag
	exclusive bool
}

// extendTag restarts the timer that releases a remote session's lock when its lease expires. If the lock has no
// timer yet, extendTag starts one only if "create" is true.
func (g *gateways) extendTag(gateway uint64, k leasedTag, create bool) {
	g.mu.Lock()
	defer g.mu.Unlock()

	old := g.tags[k]
	if old != nil {
		old.Stop()
	} else if !create || gateway == g.own {
		return
	}

	var lease *time.Timer
	lease = time.AfterFunc(locktable.LockLease, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.tags[k] == lease {
			delete(g.tags, k)
			g.node.UnlockTag(k.owner, k.tag, k.exclusive)
		}
	})

	g.tags[k] = lease
}

// freeTag releases a lock and stops its lease timer, unless the request has been abandoned. See also gateways.unlock.
func (g *gateways) freeTag(ctx context.Context, k leasedTag) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	if err := abandoned(ctx); err != nil {
		return err
	}
	if lease := g.tags[k]; lease != nil {
		lease.Stop()
		delete(g.tags, k)
	}

	g.node.UnlockTag(k.owner, k.tag, k.exclusive)
	return nil
}

// maxTags is the maximum number of advisory locks that one request can renew.
const maxTags = 1 << 10

func appendTags(b []byte, list []ownedTag) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, k := range list {
		b = appendBool(appendTag(binary.AppendUvarint(b, uint64(k.owner)), k.tag), k.exclusive)
	}
	return b
}

func appendTag(b []byte, k engine.LockTag) []byte {
	b = binary.AppendUvarint(append(b, byte(k.Class)), uint64(k.Database))
	b = binary.AppendUvarint(binary.AppendUvarint(b, k.Number), uint64(k.Schema))
	return appendBytes(b, k.Name)
}

func (r *reader) tag() engine.LockTag {
	return engine.LockTag{
		Class:    engine.LockClass(r.byte()),
		Database: engine.OID(r.uint32()),
		Number:   r.uint(),
		Schema:   engine.OID(r.uint32()),
		Name:     r.string(),
	}
}

func (r *reader) tags() []ownedTag {
	list := make([]ownedTag, r.count(maxTags))
	if len(list) == 0 {
		r.fail()
	}

	for i := range list {
		list[i] = ownedTag{owner: r.uint32(), tag: r.tag(), exclusive: r.bool()}
	}

	return list
}
