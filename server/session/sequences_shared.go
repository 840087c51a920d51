package session

import (
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/server/session/latency"
)

// allocateShared allocates up to n values from a sequence that other sessions can also use. See nextvalsOrPark for p.
// The caller must have checked these conditions:
//   - The role has the necessary privileges.
//   - The transaction is not read-only.
//   - The node's catalog is up to date, or the sequence is usable offline.
func (s *state) allocateShared(m *sequenceEntry, n uint64, p *parking) (sequence.Block, error) {
	var err error
	// The counters make the key differ for each call, including calls that fail.
	if weight := latency.Nextval.Weight(s.counters.values + s.counters.statements<<24 + uint64(s.pid)<<44); weight == 0 {
		err = s.fetchShared(m, n, p)
	} else {
		err = s.fetchTimed(m, n, p, weight)
	}
	if err != nil {
		return s.fetchFailed(m, err)
	}
	return s.take(m, n), nil
}

// resumeFetch returns the results of allocateShared after errParked.
func (s *state) resumeFetch(p *parking) (sequence.Block, error) {
	f := p.fetch
	p.fetch = fetch{}
	block, epoch, err := f.pending.Wait(s.interrupt)
	err = s.finishFetch(&f, block, epoch, err)
	if f.weight != 0 {
		latency.Nextval.Observe(time.Since(f.started), f.weight)
	}
	if err != nil {
		return s.fetchFailed(f.entry, err)
	}
	return s.take(f.entry, f.n), nil
}

// fetchFailed handles an error from fetchShared. If the sequence has been dropped and created again, it allocates
// from the new sequence.
func (s *state) fetchFailed(m *sequenceEntry, err error) (sequence.Block, error) {
	if err == errParked {
		return sequence.Block{}, err
	}
	next, err := s.recreatedSequence(m, err)
	if err != nil {
		return sequence.Block{}, err
	}
	return s.nextvals(next, 1) // The other values may be for later statements, which look the name up again.
}

// fetchTimed is like fetchShared, but it adds the duration to the latency histogram.
func (s *state) fetchTimed(m *sequenceEntry, n uint64, p *parking, weight uint64) error {
	start := time.Now()
	err := s.fetchShared(m, n, p)
	if err == errParked {
		p.fetch.started, p.fetch.weight = start, weight
	} else {
		latency.Nextval.Observe(time.Since(start), weight)
	}
	return err
}

// fetch is a session's request to the backend for a block of values.
type fetch struct {
	entry   *sequenceEntry
	n       uint64 // Number of values requested.
	charged uint64 // Number of values deducted from the role's quota.
	// These functions stop lock_timeout and remove the wait from pg_locks. Both are nil if neither is necessary.
	disarm, noted func()

	// These fields are set only if the request is parked.
	pending PendingBlock
	started time.Time
	weight  uint64 // Weight in the latency histogram; 0 if the request is not sampled.
}

// fetchShared ensures that the session has valid cached values for a sequence that other sessions can also use. If
// there are none, it requests n values from the backend, and may receive fewer than n.
func (s *state) fetchShared(m *sequenceEntry, n uint64, p *parking) (err error) {
	if m.cached {
		if valid, err := s.cacheValid(m); valid || err != nil {
			return err
		}
		m.discardCache(s.pid, engine.SkippedBySetval)
	}
	if m.mappedEpoch == noEpoch {
		if err := s.checkCommittedSecret(m); err != nil {
			return err
		}
	}
	f := fetch{entry: m, n: n}
	if s.cachedSettings().bounded || !s.backend.Leads() {
		if f.charged, f.n, err = s.chargeFetch(m.oid, n); err != nil {
			return err
		}
		f.disarm, f.noted = s.limitLockWait(), s.noteLeaderWait(m.oid)
		if p == nil {
			s.interrupt.beforeWait() // The request below may block, for example on a round trip to the leader.
		}
	}
	s.yieldCPU()
	var block sequence.Block
	var epoch uint64
	if p == nil {
		block, epoch, err = m.handle.NextBlock(s.interrupt, uint64(s.pid), f.n)
	} else {
		block, epoch, f.pending, err = m.handle.StartBlock(s.interrupt, uint64(s.pid), f.n, p.wakeForStart())
	}
	if f.pending != nil {
		p.fetch = f
		return errParked
	}
	return s.finishFetch(&f, block, epoch, err)
}

// finishFetch stores the backend's answer to f in the session cache.
func (s *state) finishFetch(f *fetch, block sequence.Block, epoch uint64, err error) error {
	if f.disarm != nil {
		defer f.disarm()
		defer f.noted()
	}
	if f.charged != 0 {
		s.session.adjustQuota(f.charged, allocatedCount(block, err))
	}
	if err != nil {
		return s.clientError(err)
	}
	m := f.entry
	if epoch != m.mappedEpoch {
		seq, err := s.definitionIn(m, epoch)
		if err != nil {
			return err
		}
		if seq == nil {
			m.handle.Unused(s.pid, block, engine.SkippedBySetval, true)
			return s.fetchShared(m, f.n, nil)
		}
		m.permutation, m.mappedEpoch = permutationOf(seq), epoch
	}
	if m.audited {
		m.handle.Took(s.pid, block)
	}
	m.setCache(block, epoch)
	return nil
}

// cacheValid reports whether the session's cached values for a sequence are still valid. If another transaction has
// locked the sequence, cacheValid waits for that transaction to end, because its commit may invalidate the values.
func (s *state) cacheValid(m *sequenceEntry) (bool, error) {
	for {
		if !s.isCurrent() && !m.handle.Offline() {
			if err := s.awaitCurrent(); err != nil {
				return false, err
			}
		}
		if m.handle.Free(uint64(s.pid)) {
			return m.handle.Epoch() == m.epoch, nil
		}
		if err := s.awaitFree(m); err != nil {
			return false, s.clientError(err)
		}
		s.freshness = unchecked
	}
}

// awaitFree waits until no other session has the sequence locked.
func (s *state) awaitFree(m *sequenceEntry) error {
	defer s.limitLockWait()()
	defer s.noteLeaderWait(m.oid)()
	s.yieldCPU()
	return m.handle.AwaitFree(s.interrupt, uint64(s.pid))
}

// limitLockWait starts the lock_timeout timer before the session waits for a lock. After waiting, the caller must
// call the returned function to stop the timer.
func (s *state) limitLockWait() (disarm func()) {
	d := s.cachedSettings().lockTimeout
	if d == 0 {
		return func() {}
	}
	return s.interrupt.cancelAfter(d,
		sqlstate.New(sqlstate.LockNotAvailable, "canceling statement due to lock timeout"))
}
