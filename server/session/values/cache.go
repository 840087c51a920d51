package values

import "seqd/engine"

// This file has the one rule for cached values: a session uses them only if their source is the one that it sees now.
//
// Every change to a sequence's definition or position, other than an allocation, starts a new epoch. A commit does so
// for all sessions. An uncommitted change does so for its own transaction (see engine.PrivatePosition), and a rollback
// that restores an earlier position restores its epoch. No statement therefore has to discard cached values to keep
// them unique.

// source identifies the definition and the position that values come from.
type source struct {
	committed uint64 // The epoch of the shared position; 0 if the position is private.
	private   uint64 // The epoch that only this session sees; 0 if there is none.
}

// source returns the source that the session sees now. The argument p is the sequence's private position, or nil.
func (s *Caller) source(e *entry, p *engine.PrivatePosition) source {
	if p != nil {
		return source{private: p.Epoch}
	}
	return s.sourceIn(e.handle.Epoch(), e, nil)
}

// sourceIn is like source, but takes the epoch of the shared position as an argument.
func (s *Caller) sourceIn(epoch uint64, e *entry, p *engine.PrivatePosition) source {
	if p != nil {
		return source{private: p.Epoch}
	}
	return source{committed: epoch, private: s.View.Tx.PendingEpoch(e.oid)}
}

// usesNodeCache applies the rule to the node cache, including that of an offline sequence. Its values are shared, so
// they never have a private epoch. The Backend compares the committed one.
func (s *Caller) usesNodeCache(e *entry) bool { return s.View.Tx.PendingEpoch(e.oid) == 0 }

// cacheValid reports whether a call can use the session cache, and discards values whose source has changed. For a
// shared position, it first waits until the epoch is final. It returns an error if that wait fails, or if the values
// come from a private position and the sequence is suspended.
func (s *Caller) cacheValid(c *Call) (bool, error) {
	e := c.entry
	if c.private == nil {
		if err := s.awaitFinalEpoch(e); err != nil {
			return false, err
		}
	}

	switch {
	case e.source != s.source(e, c.private):
		e.discard(s.PID, engine.SkippedBySetval)
		return false, nil
	case e.mappedEpoch == noEpoch:
		// The values come from a private position, and a rollback can have undone a resume.
		err := s.checkUsable(c)
		return err == nil, err
	}

	return true, nil
}

// awaitFinalEpoch waits until this node knows the epoch of a shared position. If another transaction has locked the
// sequence, it waits for that transaction to end, because its commit may start a new epoch.
//
// The order of the checks matters. Only a node that is up to date (or has an offline lease) knows about every lock, and
// only the epoch of an unlocked sequence is final.
func (s *Caller) awaitFinalEpoch(e *entry) error {
	current := s.View.Current
	for {
		if !current && !e.handle.Offline() {
			if err := s.Host.AwaitCurrent(); err != nil {
				return err
			}
		}

		if e.handle.Free(uint64(s.PID)) {
			return nil
		}

		if err := s.awaitFree(e); err != nil {
			return err
		}
		current = false
	}
}

// awaitFree waits until no other session has the sequence locked. The statement must then verify again that this node
// is up to date.
func (s *Caller) awaitFree(e *entry) error {
	defer s.Host.LimitLockWait()()
	defer s.Host.ShowLeaderWait(e.oid)()

	s.Host.Yield()
	if err := e.handle.AwaitFree(s.Interrupt, uint64(s.PID)); err != nil {
		return s.clientError(err)
	}

	s.Host.DoubtCurrent()
	return nil
}

// Cached returns the number of values of a sequence that the session has cached and can still return.
func (s *Caller) Cached(oid engine.OID) uint64 {
	e := s.State.known(oid)
	p := s.private(oid)
	if e == nil || !e.cached {
		return 0
	}

	hasPosition := p != nil || e.handle != nil
	if !hasPosition || e.source != s.source(e, p) {
		return 0
	}

	return e.cache.Count()
}
