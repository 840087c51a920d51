package registry

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"seqd/engine"
	"seqd/server/session/locks"
	"seqd/server/sql/query"
)

// presumedBlockedAfter is the longest that an uncontended lock request to the leader is expected to take. After
// this time, pg_locks on a follower shows the request as waiting.
const presumedBlockedAfter = 100 * time.Millisecond

// localLocks returns the locks that this node knows of. The leader knows the locks of sessions on all nodes. A follower
// knows only the locks of its own sessions.
func (r *Registry) localLocks() []query.Lock {
	r.mu.Lock()
	backend := r.backend
	r.mu.Unlock()

	if backend == nil {
		return nil
	}

	return r.locksWith(backend.Locks(), backend.Leads())
}

// DescribeLocks returns the rows of pg_locks for all nodes, given the leader's lock table.
func (r *Registry) DescribeLocks(table []engine.LockState) []query.Lock {
	return r.locksWith(table, true)
}

// locksWith returns the locks of this node's sessions together with those of a lock table, which is complete if it is
// the leader's.
func (r *Registry) locksWith(known []engine.LockState, complete bool) []query.Lock {
	r.mu.Lock()
	sessions := make(map[uint64]*Entry, len(r.sessions))
	for pid, e := range r.sessions {
		sessions[uint64(uint32(pid))] = e
	}
	r.mu.Unlock()

	now := time.Now()
	list := &lockList{sessions: sessions, waits: map[uint64]engine.LockState{}, complete: complete, now: now}
	for _, k := range known {
		switch _, own := sessions[k.Owner]; {
		case !own && k.Owner>>32 == 0: // The session has closed, and its locks are being released.
		case !own:
			list.addRemoteLock(k)
		case !k.Granted:
			list.waits[k.Owner] = k
		}
	}

	for owner, e := range sessions {
		list.addSessionLocks(owner, e)
	}

	list.addPresumedWaits()
	slices.SortFunc(list.locks, func(a, b query.Lock) int {
		return cmp.Or(cmp.Compare(a.PID, b.PID), cmp.Compare(b.Type, a.Type), cmp.Compare(a.Relation, b.Relation),
			cmp.Compare(a.Class, b.Class), cmp.Compare(a.Object, b.Object), cmp.Compare(a.Mode, b.Mode))
	})

	// DDL has two locks on a sequence, which PostgreSQL shows as one.
	return slices.CompactFunc(list.locks, func(a, b query.Lock) bool {
		return a.Type == "relation" && a.Granted && b.Granted &&
			a.PID == b.PID && a.Owner == b.Owner && a.Relation == b.Relation && a.Mode == b.Mode
	})
}

// lockList builds the rows of pg_locks.
type lockList struct {
	sessions map[uint64]*Entry
	// The lock that each local session is waiting for; from the leader's lock table.
	waits    map[uint64]engine.LockState
	complete bool // The leader's lock table is available.
	now      time.Time
	locks    []query.Lock // Result rows.
	// On a follower, the lock requests that the leader has not answered yet. See addPresumedWaits.
	asked []query.Lock
}

// lockOf converts an entry of the leader's lock table to a pg_locks row.
func (l *lockList) lockOf(k engine.LockState) query.Lock {
	lock := query.Lock{Type: "relation", Database: k.Sequence.Database, Relation: k.Sequence.Sequence, Mode: k.Mode}
	if k.Sequence == (engine.SequenceID{}) {
		lock = locks.StatusOf(k.Tag, engine.LockModeNamed(k.Mode))
	}

	lock.PID = int32(uint32(k.Owner))
	lock.Granted = k.Granted
	if !k.Granted {
		lock.WaitStart = l.now.UnixMicro() - k.Waited
	}

	return lock
}

// addRemoteLock adds the pg_locks row for a lock that belongs to a session on another node.
func (l *lockList) addRemoteLock(k engine.LockState) {
	lock := l.lockOf(k)
	if lock.Type == "transactionid" {
		if k.Granted {
			return
		}
		l.setBlockers(&lock, k.Tag, 0, k.Blockers)
	}

	lock.Owner = fmt.Sprintf("%d/0", lock.PID)
	l.locks = append(l.locks, lock)
}

// addSessionLocks adds the pg_locks rows for a session on this node.
func (l *lockList) addSessionLocks(owner uint64, e *Entry) {
	a := e.Row()
	who := fmt.Sprintf("%d/%d", a.PID, a.VirtualID)
	add := func(lock query.Lock) {
		lock.PID = a.PID
		lock.Owner = who
		l.locks = append(l.locks, lock)
	}
	if a.Transaction != 0 {
		add(query.Lock{Type: "virtualxid", VirtualID: who, Mode: "ExclusiveLock", Granted: true})
	}
	if a.TransactionID != 0 {
		add(query.Lock{Type: "transactionid", TransactionID: a.TransactionID, Mode: "ExclusiveLock", Granted: true})
	}

	held, wanted := e.member.Locks().Status()
	for _, lock := range held {
		lock.Granted = true
		add(lock)
	}

	wait, known := l.waits[owner]
	switch {
	case wanted != nil:
		lock := wanted.Lock
		lock.PID = a.PID
		lock.Owner = who
		lock.WaitStart = wanted.Since.UnixMicro()

		if lock.Type == "transactionid" {
			l.setBlockers(&lock, wanted.Tag, wanted.Modes, wait.Blockers)
		}

		if known {
			l.locks = append(l.locks, lock)
		} else if !l.complete {
			l.asked = append(l.asked, lock)
		}

	case known: // The leader reports that the session is waiting for a lock, so it is blocked in nextval or setval.
		add(l.lockOf(wait))
	}
}

// addPresumedWaits adds pg_locks rows for lock requests that appear to be blocked. Without the leader's lock table, a
// follower cannot tell whether a request is blocked or merely slow. A request counts as blocked in two cases:
//   - Another session on this node holds a conflicting lock.
//   - The request is older than presumedBlockedAfter. This does not apply to nextval and setval, which can be slow
//     for other reasons.
func (l *lockList) addPresumedWaits() {
	for _, lock := range l.asked {
		stopped := slices.ContainsFunc(l.locks, func(o query.Lock) bool { return o.PID != lock.PID && o.Stops(lock) })
		if stopped || lock.Blockers != nil || (lock.Mode != engine.RowExclusive.String() &&
			l.now.UnixMicro()-lock.WaitStart > presumedBlockedAfter.Microseconds()) {
			l.locks = append(l.locks, lock)
		}
	}
}

// setBlockers fills in the transactions that block a request to lock a name, row or unique key. The last argument
// lists the blocking sessions, as reported by the leader. If the list is nil, setBlockers looks for them among this
// node's sessions. A blocker on another node has no transaction ID in the result.
func (l *lockList) setBlockers(lock *query.Lock, tag engine.LockTag, modes engine.LockModes, owners []uint64) {
	if owners == nil {
		for owner, e := range l.sessions {
			if e.member.Locks().Blocks(tag, modes) && int32(owner) != lock.PID {
				owners = append(owners, owner)
			}
		}
		slices.Sort(owners)
	}

	for _, owner := range owners {
		lock.Blockers = append(lock.Blockers, int32(uint32(owner)))
		if e := l.sessions[owner]; e != nil && lock.TransactionID == 0 {
			lock.TransactionID = e.Row().TransactionID
		}
	}
}
