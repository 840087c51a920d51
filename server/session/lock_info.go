package session

import (
	"sync"
	"time"

	"seqd/engine"
	"seqd/engine/sql/query"
)

// lockInfo records the locks that a session holds and the lock that it is waiting for, for pg_locks. Only the
// session's goroutine writes it. Other goroutines must hold mu to read it.
type lockInfo struct {
	mu        sync.Mutex
	relations map[relationHold]struct{}
	keys      map[heldLock]struct{}
	rows      *rowLocks    // Table and row locks; nil if the transaction has requested none.
	wanted    *lockRequest // The lock being waited for, or nil.
}

// relationHold is a held lock on a relation. It is a compact alternative to query.Lock, because a transaction may
// hold a very large number of these locks.
type relationHold struct {
	oid  engine.OID
	mode string
}

// lockRequest is a lock that a session is waiting for.
type lockRequest struct {
	query.Lock
	key   engine.LockKey // Zero for a lock on a sequence.
	modes engine.LockModes
	since time.Time
}

// relationLock returns the pg_locks row for a lock on a relation in the session's database.
func (s *state) relationLock(oid engine.OID, mode string) query.Lock {
	return query.Lock{Type: "relation", Database: s.database, Relation: oid, Mode: mode}
}

// pgTypeOID is the OID of pg_type, which pg_locks shows as the class of a locked type.
const pgTypeOID = 1247

// keyLock returns the pg_locks row for a lock on a key. As in PostgreSQL, a wait for a name or a row is shown as a
// wait for the transaction that holds it.
func keyLock(key engine.LockKey, modes engine.LockModes) query.Lock {
	l := query.Lock{Type: "advisory", Database: key.Database, Class: uint32(key.Number >> 32), Object: uint32(key.Number), Sub: 1, Mode: modes.String()}
	switch key.Class {
	case engine.LockAdvisoryPair:
		l.Sub = 2
	case engine.LockTable:
		if engine.IsDefinedType(engine.OID(key.Number)) {
			return query.Lock{Type: "object", Database: key.Database, Class: pgTypeOID, Object: l.Object, Mode: l.Mode}
		}
		return query.Lock{Type: "relation", Database: key.Database, Relation: engine.OID(key.Number), Mode: l.Mode}
	case engine.LockName, engine.LockRow, engine.LockUnique, engine.LockSerializable:
		return query.Lock{Type: "transactionid", Mode: "ShareLock"}
	}
	return l
}

// beginWait records that the session is requesting a lock. When the request finishes, the caller must call the
// returned function, passing true if the lock was acquired.
func (n *lockInfo) beginWait(l query.Lock, key engine.LockKey, modes engine.LockModes) (got func(bool)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.wanted = &lockRequest{l, key, modes, time.Now()}
	return func(ok bool) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.wanted = nil
		switch {
		case !ok:
		case l.Type == "relation":
			if n.relations == nil {
				n.relations = map[relationHold]struct{}{}
			}
			n.relations[relationHold{l.Relation, l.Mode}] = struct{}{}
		default:
			if n.keys == nil {
				n.keys = map[heldLock]struct{}{}
			}
			n.keys[heldLock{key, modes == engine.Share}] = struct{}{}
		}
	}
}

// releaseKey records that the session has released an advisory lock.
func (n *lockInfo) releaseKey(l heldLock) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if delete(n.keys, l); len(n.keys) == 0 {
		n.keys = nil // A map does not shrink.
	}
}

// releaseRelations records that the session has released all of its sequence locks.
func (n *lockInfo) releaseRelations() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.relations = nil
}

// noteLeaderWait records for pg_locks that the session is waiting for the leader to answer nextval or setval. It
// does nothing on the leader, which tracks lock waits itself.
func (s *state) noteLeaderWait(oid engine.OID) (done func()) {
	if s.backend.Leads() {
		return func() {}
	}
	w, _ := leaderWaits.Get().(*leaderWait)
	if w == nil {
		w = new(leaderWait)
		w.done = w.end
	}
	w.of, w.Lock, w.since = &s.locks, s.relationLock(oid, engine.RowExclusive.String()), time.Now()
	s.locks.mu.Lock()
	defer s.locks.mu.Unlock()
	s.locks.wanted = &w.lockRequest
	return w.done
}

// leaderWait is the record of one noteLeaderWait call. Every nextval on a follower needs one, so they are reused.
type leaderWait struct {
	lockRequest
	of   *lockInfo
	done func() // The method value of end.
}

var leaderWaits sync.Pool

func (w *leaderWait) end() {
	w.of.mu.Lock()
	w.of.wanted = nil
	w.of.mu.Unlock()
	w.of = nil
	leaderWaits.Put(w)
}
