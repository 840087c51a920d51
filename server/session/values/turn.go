package values

import (
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence"
	"seqd/server/sql/setvals"
)

// A statement that is likely to call setval takes a turn when it reads the position (see engine.TurnAction), so that
// the comparison succeeds. A wrong guess in this file costs time or causes a conflict, but never repeats a value.

// Outlook says whether a setval may follow a read of a sequence. The zero value means that none is expected.
type Outlook struct {
	// Scope identifies the statement, or the call of a function, that may call setval. Each gets one turn, and another
	// after each setval, so that a long statement cannot keep delaying other sessions.
	Scope uint64
	// Outer identifies the caller of Scope. Later calls have higher numbers, so all scopes in between have returned.
	Outer  uint64
	Effect setvals.Effect
}

// scope is the code that reads a position for a setval: the arguments of a setval, or else Outlook.Scope.
type scope struct {
	argument *Argument
	call     uint64
}

// scopeOf returns the scope of a read, given the result of argumentOf.
func (s *Caller) scopeOf(a *Argument) scope {
	if a != nil {
		return scope{argument: a}
	}
	return scope{call: s.Outlook.Scope}
}

// maxTurns is the number of turns that a session has at once. A query of pg_sequences could otherwise stop all
// sequences.
const maxTurns = 4

// wantsTurn reports whether a read of a sequence asks for a new turn. Only one read in each scope does.
func (s *Caller) wantsTurn(r *reading, isNextval bool) bool {
	w, e := s.State.watch, r.entry
	a := w.argumentOf(e.oid)

	switch {
	case a == nil && s.Outlook.Effect == setvals.None:
		return false
	case a == nil && !isNextval && len(w.turns) >= maxTurns:
		return false
	case a != nil && a.Repeatable && !a.needsTurn:
		// The first attempt delays no other session, unless its setval needs a commit anyway.
		if seq := s.sequenceIn(s.View.Catalog, e.oid); seq == nil || seq.Uncached() {
			return false
		}
	}

	// Only a role that may call setval can delay others.
	next := s.scopeOf(a)
	if r.askedIn == next || s.View.ReadOnly || s.checkPrivilege(e, acl.Update) != nil {
		return false
	}

	r.askedIn = next
	return true
}

// discardsAfterClaim is the value of entry.discardsLeft after a setval has claimed values.
const discardsAfterClaim = 8

// mayDiscardCache reports whether a nextval may discard cached values. It may if the expected setval has at least the
// given effect, because that setval would discard them anyway.
//
// A setval in a branch that is never taken must not waste a cache in each call, or keep an offline sequence from
// serving. It counts only in the next few statements after a setval has claimed values, so that a transaction succeeds
// when it is retried after a conflict. mayDiscardCache deducts the running statement from those.
func (s *Caller) mayDiscardCache(e *entry, least setvals.Effect) bool {
	if s.Outlook.Effect != setvals.Possible {
		return s.Outlook.Effect >= least
	}

	r := s.State.readingOf(e)
	if !r.discards && e.discardsLeft > 0 {
		r.discards = true
		e.discardsLeft--
	}
	return r.discards
}

// keepsNodeCache reports whether a nextval must use the node cache, instead of taking its value from the leader.
func (s *Caller) keepsNodeCache(e *entry) bool {
	seq := s.sequenceIn(s.View.Catalog, e.oid)
	hasNodeCache := seq != nil && seq.Order == engine.OrderNode && (seq.Offline() != 0 || !s.Backend.Leads())
	return hasNodeCache && s.State.watch.argumentOf(e.oid) == nil && !s.mayDiscardCache(e, setvals.Constant)
}

// startWatched is the part of start for a watched call. It returns false if the call needs an ordinary request.
func (s *Caller) startWatched(c *Call) (handled bool, err error) {
	r := s.State.readingOf(c.entry)
	a := s.State.watch.argumentOf(c.entry.oid)
	expectsSetval := a != nil || s.Outlook.Effect != setvals.None || r.turn != 0
	if !expectsSetval || c.Kind == Range {
		return false, nil
	}
	if s.lend(a, c) {
		return true, nil
	}

	// An ordinary request on a follower is part of a batch, which would wait for the session's own turn.
	do := engine.TurnContinue
	switch {
	case c.size > 1 || (!c.skipsCaches && s.keepsNodeCache(c.entry)):
		s.State.endTurn(s.PID, r)
		return false, nil
	case s.wantsTurn(r, true /* isNextval */):
		do = engine.TurnNext
	case r.turn == 0 && !c.skipsCaches:
		return false, nil
	}

	result, err := s.turn(r, do)
	c.Block = result.Block
	c.epoch = result.At.Epoch
	return true, err
}

// cacheIsLatest is called before a watched call uses the session cache. A block must not start at a cached value if
// other sessions have received later ones. If the statement may take a block, cacheIsLatest therefore takes a turn, and
// discards the cache unless it ends at the exact position. It returns false if it has done so.
func (s *Caller) cacheIsLatest(c *Call) (bool, error) {
	e := c.entry
	a := s.State.watch.argumentOf(e.oid)
	switch {
	case a != nil && a.Repeatable && !a.needsTurn && c.private == nil:
		return true, nil // A first attempt can be repeated instead.
	case a == nil && !s.mayDiscardCache(e, setvals.Computed):
		return true, nil
	}

	var at sequence.State
	if c.private != nil {
		at = c.private.State // The session itself can have taken a range.
	} else if r := s.State.readingOf(e); s.wantsTurn(r, true /* isNextval */) {
		result, err := s.turn(r, engine.TurnRead)
		if err != nil {
			return false, err
		}
		at = result.At.State
	} else {
		return true, nil
	}

	if at.Same(sequence.State{LastValue: e.cache.Last, IsCalled: true}) {
		return true, nil
	}

	e.discard(s.PID, engine.SkippedBySetval)
	c.skipsCaches = true
	return false, nil
}

// readInTurn reads a shared position, and takes a turn if a setval may follow. Otherwise it calls the given function.
func (s *Caller) readInTurn(e *entry, shared func(*entry) (engine.Position, error)) (engine.Position, error) {
	r := s.State.readingOf(e)
	if _, _, skips := s.View.Tx.PendingSkip(e.oid); skips || !s.wantsTurn(r, false /* isNextval */) {
		return shared(e)
	}

	s.Host.Yield()
	result, err := s.turn(r, engine.TurnRead)
	return result.At, err
}

// turn executes an action on the leader, and notes which turn the session has afterward.
func (s *Caller) turn(r *reading, do engine.TurnAction) (engine.TurnResult, error) {
	w := s.State.watch
	if r.turn == 0 && len(w.turns) >= maxTurns {
		s.State.endTurn(s.PID, w.turns[0])
	}

	result, err := r.entry.handle.Turn(s.Interrupt, uint64(s.PID), do)
	if err != nil {
		return result, s.clientError(err)
	}

	w.setTurn(r, result.Turn)
	return result, nil
}

// setTurn notes the number of the turn that the session has for a reading, or 0.
func (w *watch) setTurn(r *reading, turn uint64) {
	w.turns = slices.DeleteFunc(w.turns, func(other *reading) bool { return other == r })
	if turn != 0 {
		w.turns = append(w.turns, r)
	}
	r.turn = turn
}

// endTurn ends the turn for a reading, if there is one.
func (t *State) endTurn(pid uint32, r *reading) {
	if r.turn != 0 {
		r.entry.handle.EndTurn(uint64(pid), r.turn)
		t.watch.setTurn(r, 0)
	}
}

// EndScope ends the turns that a function has taken for its own setval. It is called when the function returns.
func (t *State) EndScope(pid uint32, call uint64) {
	for t.watch != nil {
		i := slices.IndexFunc(t.watch.turns, func(r *reading) bool { return r.askedIn == scope{call: call} })
		if i < 0 {
			return
		}
		t.endTurn(pid, t.watch.turns[i])
	}
}

// EndTurns ends the session's turns. It is called before the statement sleeps or commits. The leader itself ends them
// if the session waits for a lock.
func (t *State) EndTurns(pid uint32) {
	for t.watch != nil && len(t.watch.turns) > 0 {
		t.endTurn(pid, t.watch.turns[0])
	}
}
