package session

import (
	"slices"

	"seqd/engine"
	"seqd/server/session/values"
	"seqd/server/sql/query"
	"seqd/server/sql/setvals"
)

// This file has the locks that protect a script that repairs a sequence. DDL on a sequence waits for the transactions
// that have used it and locked a table (see values/holding.go), and a statement that can set a position waits for
// ACCESS EXCLUSIVE locks on the tables that it reads.
//
// A transaction acquires these locks in PostgreSQL's order: the sequences that it has already used come before a table,
// and those of the table's defaults after it. The order still differs for an advisory lock that it has taken in
// between, and for a lock on a position that cannot be released early (see releaseLocksSince).

// beginLocking must precede each lock on a table, a type or a sequence. It locks the sequences that the transaction has
// used, except one. If try is true, it fails instead of waiting. The same request also acquires the locks that the
// statement will ask for next, if they are available. That list is modified.
func (s *state) beginLocking(except engine.OID, try bool, next ...engine.Lock) error {
	s.tx.holdings.Locking = true
	used := slices.DeleteFunc(s.tx.holdings.Unprotected(), func(oid engine.OID) bool { return oid == except })
	if len(used) == 0 {
		if len(next) < 2 {
			return nil
		}
		return s.locks.TakeEarly(next)
	}

	locks := make([]engine.Lock, len(used))
	for i, oid := range used {
		locks[i] = s.useLock(oid)
	}

	count := s.locks.RowCount()
	if err := s.locks.TakeEarly(slices.Concat(locks, next)); err != nil {
		return err
	}

	unavailable, err := s.locks.TakeAll(locks, count, try)
	if unavailable != nil {
		var seq *engine.Sequence
		if seq, err = s.sequenceByOID(engine.OID(unavailable.Tag.Number)); err == nil {
			err = errLockNotAvailable(seq.Name)
		}
	}
	if err == nil {
		s.caller().NoteLocked(used...)
	}

	return err
}

// useLock returns the lock that nextval takes on a sequence.
func (s *state) useLock(oid engine.OID) engine.Lock {
	return engine.Lock{Tag: engine.SequenceTag(s.database, oid), Modes: engine.RowExclusive}
}

// lockObject locks a shared table or a type. If try is true, it returns false instead of waiting.
func (s *state) lockObject(oid engine.OID, mode engine.LockModes, try bool) (bool, error) {
	lock := engine.Lock{Tag: engine.TableTag(s.database, oid), Modes: mode}
	if err := s.beginLocking(engine.InvalidOID, try, lock); err != nil {
		return false, err
	}
	return s.locks.Take(lock.Tag, mode, try)
}

// ExpectInsert implements query.Session.
func (e evaluator) ExpectInsert(table engine.OID, sequences []query.ExpectedSequence) error {
	s := e.s
	if !s.tableIsShared(table) {
		return nil
	}

	next := make([]engine.Lock, 1, 4)
	next[0] = engine.Lock{Tag: engine.TableTag(s.database, table), Modes: engine.RowExclusive}

	caller := s.caller()
	for _, x := range sequences {
		if caller.WillLock(x.OID, callKind(x.Identity)) {
			next = append(next, s.useLock(x.OID))
		}
	}

	return s.beginLocking(engine.InvalidOID, false /* try */, next...)
}

// callKind returns the kind of the call that allocates the default of a column.
func callKind(identity bool) values.Kind {
	if identity {
		return values.Identity
	}
	return values.Plain
}

// checkHoldings returns an error if the transaction must not write to a table that it has locked.
func (s *state) checkHoldings(table engine.OID) error {
	if !s.tx.holdings.HasAltered() || engine.IsTemporary(table) {
		return nil
	}
	return s.caller().CheckMayWrite(table)
}

// checkHoldingsAtCommit repeats checkHoldings for the tables of a commit, which may be nil. A script may have committed
// its ALTER SEQUENCE before the transaction's last write, and its setval afterward.
func (s *state) checkHoldingsAtCommit(c *engine.Commit) error {
	if !s.tx.holdings.HasAltered() || c == nil {
		return nil
	}
	if err := s.backend.CatchUp(s.interrupt); err != nil {
		return s.clientError(err)
	}

	for _, rows := range c.Rows {
		if len(rows.Put) == 0 {
			continue
		}
		if err := s.checkHoldings(rows.Table); err != nil {
			return err
		}
	}
	return nil
}

// lockToAlter locks a sequence for DDL. Its results are those of values.Caller.Lock.
func (s *state) lockToAlter(
	seq *engine.Sequence, name string, mode engine.LockModes,
) (*engine.Sequence, engine.Position, error) {
	if (valuesHost{s}).Private(seq.OID) == nil {
		// The users must be able to call nextval until they end, so the position is locked only afterward.
		if err := s.awaitUsers(seq.OID, mode); err != nil {
			return nil, engine.Position{}, err
		}
		if err := s.caller().CheckMaySet(seq); err != nil {
			return nil, engine.Position{}, err
		}
	}

	return s.caller().Lock(seq, name, mode)
}

// awaitUsers waits for the transactions that have locked the use of a sequence, and keeps others from doing so.
func (s *state) awaitUsers(oid engine.OID, mode engine.LockModes) error {
	// The weaker lock of nextval comes last, because two transactions that hold it would deadlock here.
	if err := s.beginLocking(oid, false /* try */); err != nil {
		return err
	}

	// SECURITY LABEL has a weaker mode in PostgreSQL, where it cannot change the values of a sequence.
	mode = max(mode, engine.ShareRowExclusive)
	if _, err := s.locks.Take(engine.SequenceTag(s.database, oid), mode, false /* try */); err != nil {
		return err
	}

	return s.beginLocking(engine.InvalidOID, false /* try */)
}

// LockReads implements query.Session.
func (e evaluator) LockReads(tables []engine.OID) error {
	s := e.s
	if e.scope == nil || len(e.scope.calls.guard.Sources) == 0 || !e.scope.maySetPosition() {
		return nil
	}

	var locks []engine.Lock
	for _, table := range tables {
		if s.tableIsShared(table) {
			locks = append(locks, engine.Lock{Tag: engine.TableTag(s.database, table), Modes: engine.AccessShare})
		}
	}
	if locks == nil {
		return nil
	}

	if err := s.beginLocking(engine.InvalidOID, false /* try */, slices.Clone(locks)...); err != nil {
		return err
	}
	for _, l := range locks {
		if _, err := s.locks.TakeImplicit(l.Tag, l.Modes, false /* try */); err != nil {
			return err
		}
	}

	return nil
}

// maySetPosition reports whether the statement, or any code that it is part of, can set the position of a sequence.
// seqd does not follow values through variables, so any table that such code reads may determine the position.
func (e *statementScope) maySetPosition() bool {
	s := e.s
	sets := func(f setvals.Function) bool { return s.setvalFinder().InFunction(s.Meter(), f.OID).SetsPosition }

	for plan, frame := e.plan, e.frame; ; plan, frame = frame.caller.plan, frame.outer {
		if plan != nil {
			if _, functions := plan.Setvals(); plan.SetsPosition() || slices.ContainsFunc(functions, sets) {
				return true
			}
		}
		if frame == nil {
			return false
		}
		if s.setvalsOf(frame).SetsPosition {
			return true
		}
	}
}
