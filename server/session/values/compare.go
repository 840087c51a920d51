package values

import (
	"errors"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// A setval that follows a read of the same sequence in its statement is a compare-and-set. If the sequence is still at
// the position that the statement has seen, the effect is PostgreSQL's. Otherwise the first matching row decides:
//
//	1. The new position is before the reading.        The client means to go back, so nothing is compared.
//	2. It claims no value that the session lacks.     Move only forward.
//	3. The arguments can be evaluated again.          Do that; see Argument.
//	4. It is behind the sequence; no table was read.  Fail with 40001 (serialization_failure).
//	5. Anything else: a block, or a harmless jump.    Move only forward, and warn.
//
// Invariant: except in row 1, such a setval never moves a sequence back over a value that another session has received
// since the statement read the position.

// comparedWith returns the reading that a setval compares the position with, or nil if it is unconditional.
func (s *Caller) comparedWith(seq *engine.Sequence, to sequence.State) *reading {
	r := s.State.watch.find(seq.OID)
	if !r.inForce() || sequence.MovesBackward(to, r.floor, seq.Params.Increment) {
		return nil
	}
	if a := s.State.watch.argumentOf(seq.OID); !r.direct && a != nil && a.Constant {
		return nil // The statement has not read the position, and has not used its cached value either.
	}

	return r
}

// KeepsValues reports whether a setval would compare the position, and would not go back before the value that the
// statement has seen last. It cannot then make the sequence repeat a value, however far other sessions have moved it.
func (s *Caller) KeepsValues(seq *engine.Sequence, to sequence.State) bool {
	r := s.comparedWith(seq, to)
	return r != nil && !sequence.MovesBackward(to, r.latest, seq.Params.Increment)
}

// from returns the position that a setval was computed from, as far as the session can tell.
func (r *reading) from(p sequence.Params, to sequence.State) sequence.State {
	withinOwn := !sequence.MovesBackward(to, r.own, p.Increment) && !r.claims(p, r.at, to)
	wentBack := r.claims(p, r.at, to) && !r.claims(p, r.beforeGap, to) // As after a restart or a wraparound in the gap.
	if r.hasGap && !withinOwn && !wentBack {
		return r.beforeGap
	}
	return r.at
}

// claims reports whether the client may use the values between two positions, which the session has not received.
func (r *reading) claims(p sequence.Params, from, to sequence.State) bool {
	if to.LastValue == r.latest.LastValue {
		return false // The value is the one that the statement has received or read, as in a raise.
	}

	isNextValue := from.IsCalled && !to.IsCalled && sequence.Before(to.LastValue, p.Increment).Same(from)
	return sequence.MovesBackward(from, to, p.Increment) && !isNextValue
}

// compareAndSet is the part of set for a setval that follows the reading r. It returns engine.ErrRepeatSetval in
// row 3.
func (s *Caller) compareAndSet(h Setter, r *reading, seq *engine.Sequence, to sequence.State) error {
	p := seq.Params
	q := engine.Swap{From: r.from(p, to), To: to}
	if r.allocated {
		q.Limit = engine.MaxSwap // After a mere read, a move forward is more likely a jump than a block.
	}

	claims := r.claims(p, q.From, to)
	if r.spare && !claims {
		return nil
	}
	if claims {
		r.entry.discardsLeft = discardsAfterClaim
	}

	var size uint64
	a := s.State.watch.argumentOf(seq.OID)
	repeats := claims && a.mayRepeat(r)
	if repeats {
		size = a.rangeSize(seq, r, to)
		q.Spare = a.spareSize(size, p.ValuesLeft(q.From))
	}

	result, err := s.swap(h, r, seq, q)
	if err != nil {
		return err
	}

	if result.Outcome != engine.SwapConflict {
		r.at = to
		r.latest = to
		r.hasGap = false
		return nil
	}

	now := result.At
	h.Reveal(seq.OID, result.Epoch)
	if claims && !repeats && result.Epoch != 0 {
		if err := s.checkCauseOfConflict(r.entry, seq, result.Epoch); err != nil {
			return err
		}
	}

	switch {
	case !claims: // The position can have moved back, as when a node has returned its cache.
		return s.moveForward(r.entry, seq, now, to)
	case repeats:
		a.repeat(size, q.Spare, result)
		return engine.ErrRepeatSetval
	case sequence.MovesBackward(to, now, p.Increment) && !h.HasReadTables():
		return engine.ErrConcurrentUpdate().
			WithDetail("Sequence \"%s\" has moved from %d to %d since this statement read it. Setting it to %d could repeat values that other sessions have received.",
				seq.Name, q.From.LastValue, now.LastValue, to.LastValue).
			WithHint("Retry the transaction. To take a block of IDs without conflicts, call seqd.nextval_range.")
	}

	if err := s.moveForward(r.entry, seq, now, to); err != nil {
		return err
	}

	h.Warn(sqlstate.Warningf(sqlstate.Warning, "sequence \"%s\" has moved since this statement read it", seq.Name).
		WithDetail("The sequence was at %d, and other sessions have moved it to %d. A block of IDs up to %d may therefore overlap their values. setval has not moved the sequence backward.",
			q.From.LastValue, now.LastValue, to.LastValue).
		WithHint("To take a block of IDs, call seqd.nextval_range. To continue after a value, call seqd.advance."))
	return nil
}

// checkCauseOfConflict repeats CheckMaySet once this node knows the epoch of a conflict, because the swap may have
// waited for the transaction that has started that epoch.
func (s *Caller) checkCauseOfConflict(e *entry, seq *engine.Sequence, epoch uint64) error {
	if e.handle.Epoch() < epoch {
		if err := s.Backend.CatchUp(s.Interrupt); err != nil {
			return s.clientError(err)
		}
	}
	return s.CheckMaySet(seq)
}

// swap sets the position if it is still q.From, in memory or with a commit. Unless it fails or reports a conflict, the
// position has been set.
func (s *Caller) swap(h Setter, r *reading, seq *engine.Sequence, q engine.Swap) (result engine.SwapResult, err error) {
	e := r.entry
	p := s.private(e.oid)
	passesOthers := sequence.MovesBackward(q.To, r.own, seq.Params.Increment) // They got values between two reads.

	switch {
	case p != nil && !passesOthers && p.State.Same(q.From):
		p.Set(q.To)
		return engine.SwapResult{Outcome: engine.Swapped}, nil
	case p != nil:
		// The statement may have restarted the sequence.
		at := sequence.Later(p.State, r.atLock, seq.Params.Increment)
		return engine.SwapResult{Outcome: engine.SwapConflict, At: at}, nil
	case passesOthers:
		at, err := s.sharedPosition(e)
		return engine.SwapResult{Outcome: engine.SwapConflict, At: at.State, Epoch: at.Epoch}, err
	}

	result.Outcome = engine.SwapInLog
	if !s.isSuspended(seq) {
		result, err = s.swapInMemory(r, q)
	}

	for err == nil && result.Outcome == engine.SwapInLog {
		var epoch uint64
		epoch, err = s.proposeIf(e, q.To, engine.Comparison{From: q.From})
		h.AuditSetval(seq, e.handle, q.To, epoch, err)
		if err == nil {
			s.State.watch.setTurn(r, 0) // The leader has ended it.
		}
		if !errors.Is(err, engine.ErrMoved) {
			return result, s.clientError(err)
		}

		result, err = s.swapInMemory(r, q) // The answer has the new position, and the spare range.
	}

	return result, err
}

// swapInMemory sends a request to the leader, and audits the values of a successful one.
func (s *Caller) swapInMemory(r *reading, q engine.Swap) (engine.SwapResult, error) {
	e := r.entry
	defer s.Host.ShowLeaderWait(e.oid)()

	s.Host.Yield()
	result, err := e.handle.Swap(s.Interrupt, uint64(s.PID), q)
	if err != nil {
		return result, s.clientError(err)
	}

	if result.Outcome != engine.SwapInLog {
		s.State.watch.setTurn(r, 0) // The leader has ended it.
	}
	if result.Outcome == engine.Swapped && result.Block.Increment != 0 && e.audited {
		e.handle.Took(s.PID, result.Block)
	}

	return result, nil
}

// moveForward moves a sequence from the position now to a later one, but never backward. Like every setval, it
// invalidates the cached values even if the position stays the same.
func (s *Caller) moveForward(e *entry, seq *engine.Sequence, now, to sequence.State) error {
	to = sequence.Later(to, now, seq.Params.Increment)
	to.LogCount = 0

	if p := s.private(e.oid); p != nil {
		p.Forward(to)
		return nil
	}
	if to.Same(now) && seq.Uncached() && !s.isSuspended(seq) {
		return nil
	}

	_, err := s.proposeIf(e, to, engine.Comparison{Forward: true})
	return s.clientError(err)
}

// explainDropped returns the error for a setval that cannot use its sequence. If the statement has read that sequence,
// and it has been dropped since, the result is 42P01 (undefined_table), which lets the call follow a successor.
func (s *Caller) explainDropped(oid engine.OID, err error) error {
	if r := s.State.watch.find(oid); r != nil && s.sequenceIn(s.View.Catalog, oid) == nil {
		if old := s.sequenceIn(r.entry.seen, oid); old != nil {
			return errDropped(old.Name)
		}
	}
	return err
}

// leavePredecessor is called before a setval follows its sequence to a successor. If the statement has read the
// predecessor, its value says nothing about the successor, so the setval must be repeated or fail.
func (s *Caller) leavePredecessor(predecessor engine.OID, successor *engine.Sequence) error {
	r := s.State.watch.find(predecessor)
	if !r.continues() {
		return nil
	}
	if !s.State.watch.argumentOf(predecessor).mayRepeat(r) {
		return errDropped(successor.Name)
	}

	s.State.forget(s.PID, predecessor)
	return engine.ErrRepeatSetval
}

// isSuspended reports whether a sequence lacks anything. seqd.resume accepts only a committed setval as evidence.
func (s *Caller) isSuspended(seq *engine.Sequence) bool {
	return s.View.Catalog.Missing(s.database(s.View.Catalog), seq, nil).Cause() != ""
}

// proposeIf is like propose, for a position with a comparison.
func (s *Caller) proposeIf(e *entry, to sequence.State, c engine.Comparison) (epoch uint64, err error) {
	return s.commit(e, func() (uint64, error) { return e.handle.CompareAndSet(s.Interrupt, uint64(s.PID), to, c) })
}
