package locks

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/query"
)

// advisoryLocks tracks a session's advisory locks. The leader knows only whether the session holds a lock. The
// number of acquisitions and their scope (session or transaction) are tracked here.
type advisoryLocks struct {
	granted map[advisoryLock]*advisoryCount // Set.mu must be held to change the map.
	// byTransaction lists the transaction-level locks in acquisition order, so that a rollback to a savepoint can
	// release the newest ones.
	byTransaction []advisoryLock
}

// all returns the locks that are held. a may be nil.
func (a *advisoryLocks) all() map[advisoryLock]*advisoryCount {
	if a == nil {
		return nil
	}
	return a.granted
}

func (a *advisoryLocks) len() int { return len(a.all()) }

type advisoryLock struct {
	tag    engine.LockTag
	shared bool
}

// advisoryCount describes how a session holds one lock.
type advisoryCount struct {
	session int // Number of session-level acquisitions.
	// transaction is true if the transaction holds the lock. Only its first acquisition matters, because no
	// rollback can undo the first one and keep a later one.
	transaction bool
}

// maxAdvisory limits the advisory locks per session, because each one uses memory on the leader. PostgreSQL's limit
// is about max_locks_per_transaction × max_connections.
const maxAdvisory = 10_000

// LockAdvisory acquires an advisory lock and reports whether it succeeded. If another session holds the lock, it
// waits, unless r.Try is set.
func (s *Set) LockAdvisory(tag engine.LockTag, r query.AdvisoryRequest) (bool, error) {
	l := advisoryLock{tag, r.Shared}
	c := s.advisory.all()[l]
	if c == nil {
		if s.advisory.len() >= maxAdvisory {
			return false, sqlstate.New(sqlstate.OutOfMemory, "out of shared memory").
				WithHint("A session can hold at most %d advisory locks.", maxAdvisory)
		}

		got, err := s.lockTag(tag, !r.Shared, r.Try)
		if err != nil || !got {
			return false, err
		}

		c = s.advisory.granted[l]
	}

	if !r.Transaction {
		c.session++
	} else if !c.transaction {
		c.transaction = true
		s.advisory.byTransaction = append(s.advisory.byTransaction, l)
	}

	return true, nil
}

// lockTag requests an advisory lock from the backend. If it is granted, beginWait adds it to the Set.
func (s *Set) lockTag(tag engine.LockTag, exclusive, try bool) (bool, error) {
	if err := s.owner.CheckAdvisory(); err != nil {
		return false, err
	}
	defer s.owner.BeginWait()()

	noted := s.beginWait(StatusOf(tag, engine.ShareOrExclusive(exclusive)), tag, engine.ShareOrExclusive(exclusive))
	got, err := s.backend.LockTag(s.interrupt, s.pid(), tag, exclusive, try, s.advisoryLost)
	noted(err == nil && got)

	if err != nil {
		return false, s.interrupt.ClientError(err)
	}

	return got, nil
}

// addAdvisory records a lock that has just been granted. The caller must hold mu.
func (s *Set) addAdvisory(l advisoryLock) {
	if s.advisory == nil {
		s.advisory = &advisoryLocks{granted: map[advisoryLock]*advisoryCount{}}
	}
	s.advisory.granted[l] = &advisoryCount{}
}

// advisoryLost is called when the backend has lost one of the session's advisory locks. It terminates the session,
// because the client may be relying on the lock to protect work outside the database.
func (s *Set) advisoryLost() {
	s.owner.Terminate(sqlstate.Fatalf(sqlstate.CrashShutdown,
		"terminating connection because an advisory lock was lost").
		WithDetail("Advisory locks are held on the cluster leader, which could not be reached in time."))
}

// UnlockAdvisory undoes one session-level acquisition of a lock, and reports whether the session held the lock.
func (s *Set) UnlockAdvisory(tag engine.LockTag, shared bool) bool {
	l := advisoryLock{tag, shared}
	c := s.advisory.all()[l]
	if c == nil || c.session == 0 {
		return false
	}

	c.session--
	s.advisoryRelease(l, c)
	return true
}

// advisoryRelease releases a lock in the backend if neither the session nor the transaction holds it any longer.
func (s *Set) advisoryRelease(l advisoryLock, c *advisoryCount) {
	if *c == (advisoryCount{}) {
		s.mu.Lock()
		delete(s.advisory.granted, l)
		if len(s.advisory.granted) == 0 {
			s.advisory = nil // A map does not shrink.
		}
		s.mu.Unlock()
		s.backend.UnlockTag(s.pid(), l.tag, !l.shared)
	}
}

// UnlockAllAdvisory releases all session-level advisory locks. Transaction-level locks are kept.
func (s *Set) UnlockAllAdvisory() {
	for l, c := range s.advisory.all() {
		c.session = 0
		s.advisoryRelease(l, c)
	}
}

// AdvisoryCount returns the number of transaction-level advisory locks held.
func (s *Set) AdvisoryCount() int {
	if s.advisory == nil {
		return 0
	}
	return len(s.advisory.byTransaction)
}

// ReleaseAdvisory releases all transaction-level advisory locks except the first n.
func (s *Set) ReleaseAdvisory(n int) {
	a := s.advisory // Releasing the last lock clears the field.
	if a == nil {
		return
	}

	list := a.byTransaction
	for i := len(list) - 1; i >= n; i-- {
		c := a.granted[list[i]]
		c.transaction = false
		s.advisoryRelease(list[i], c)
	}

	a.byTransaction = list[:n]
	if n == 0 {
		a.byTransaction = nil
	}
}
