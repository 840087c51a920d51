package values

import (
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/server/sql/setvals"
)

// Applications compute the argument of setval from the same sequence: to take a block of IDs, to raise the sequence, or
// to give a value back. This file notes which position a statement has seen, so that compare.go can compare it.
//
// Invariant: in a statement that can call setval, every nextval and every read of last_value is noted, whatever the
// Outlook says.

// reading is what a statement has seen of one sequence.
type reading struct {
	entry *entry
	seen  bool // The following fields are set.

	// Three positions, in the order in which the sequence reaches them:
	floor sequence.State // A setval before this one is meant to go back.
	own   sequence.State // No other session has a value between this one and at, except for a last_value that was read.
	at    sequence.State // The exact position, unless another session has used the sequence since.

	// latest is the position of the value or the row that the statement has received last. Unlike at, it excludes the
	// values that the session has cached.
	latest sequence.State
	// start is the position before the latest allocation, and argument the Argument that has made it, or nil.
	start    sequence.State
	argument *Argument

	// If other sessions have received values between two reads in one scope, beforeGap is the position before the first
	// such gap. The client may have computed its block from either read.
	beforeGap sequence.State
	hasGap    bool
	readIn    uint64 // The Outlook.Scope of the latest read.
	// onlySaw means that the only read came from Saw. It has no turn, so a gap is normal, and a nextval after it is
	// assumed to start the block.
	onlySaw bool

	atLock sequence.State // The position when the session locked the sequence, if it has done so.

	allocated bool // The session has moved the sequence to at, with nextval.
	direct    bool // The statement has not only used the session cache, which says nothing about the position.
	spare     bool // The latest allocation has used Argument.spare, which ends with at.
	used      bool // A setval has followed, so the next read starts again.
	locked    bool // The session has locked the sequence before any other could use it, so nothing needs a comparison.

	// See turn.go for these fields.
	turn     uint64
	askedIn  scope
	atTurn   uint64 // The turn in which at was set, or 0.
	discards bool   // The statement may discard cached values for a conditional setval.
}

// inForce reports whether a setval must be compared with the reading. r may be nil.
func (r *reading) inForce() bool { return r != nil && r.seen && !r.locked }

// continues reports whether the next read adds to the reading, instead of starting it again.
func (r *reading) continues() bool { return r.inForce() && !r.used }

// noteLock is called when the session has locked a sequence at the given position. If other sessions have used the
// sequence since the statement read it, the reading still applies, even if the position becomes private.
func (t *State) noteLock(oid engine.OID, at sequence.State) {
	if r := t.watch.find(oid); r.inForce() {
		r.locked = r.at.Same(at) && r.own == r.floor
		r.atLock = at
	}
}

// noteUnlock undoes noteLock for seqd.advance, which releases its lock once it has set the given position.
func (t *State) noteUnlock(oid engine.OID, at sequence.State) {
	if r := t.watch.find(oid); r != nil && r.locked {
		r.locked = false
		r.at = at
	}
}

// NoteLocksReleased undoes noteLock for all sequences. The statement can continue after that, as in a function that
// catches an exception.
func (t *State) NoteLocksReleased() {
	if w := t.watch; w != nil {
		w.first.locked = false
		for _, r := range w.more {
			r.locked = false
		}
	}
}

// RunWatched is like Run, for a statement that can call setval. The call must not be Keyed.
func (s *Caller) RunWatched(c *Call) error {
	a := s.State.watch.argumentOf(c.Sequence)
	c.watched = true
	if err := s.Run(c); err != nil {
		return err
	}

	if a != nil {
		a.Sequence = c.entry.oid // The call may have followed its sequence to a successor.
	}

	if c.entry.permutation == nil && (c.private == nil || s.stillConflicts(c)) {
		s.noteAllocation(c)
	}
	return nil
}

// stillConflicts reports whether an allocation from a private position must be noted. That is the case if other
// sessions have used the sequence before it became private, unless the statement has restarted it since.
func (s *Caller) stillConflicts(c *Call) bool {
	r := s.State.watch.find(c.entry.oid)
	first := sequence.State{LastValue: c.Block.First, IsCalled: true}
	if r.inForce() && !sequence.MovesBackward(r.atLock, first, c.Block.Increment) {
		s.State.forget(s.PID, c.entry.oid)
	}
	return r.inForce()
}

// noteAllocation adds the result of a call to the reading of its sequence.
func (s *Caller) noteAllocation(c *Call) {
	e := c.entry
	r := s.State.readingOf(e)
	increment := c.Block.Increment
	start := sequence.Before(c.Block.First, increment)
	latest := sequence.State{LastValue: c.Block.Last, IsCalled: true}

	a := s.State.watch.argumentOf(e.oid)
	spare := a != nil && a.lent && a.spare.First == c.Block.First
	at := latest
	switch {
	case spare:
		at.LastValue = a.spare.Last
	case e.cached && c.Kind.usesCache():
		at.LastValue = e.cache.Last
	}

	sameScope := r.enter(s.Outlook.Scope) && !r.onlySaw
	askedLeader := c.private == nil && c.Kind != Range // Otherwise nothing has confirmed that the turn still lasts.
	sameTurn := askedLeader && r.turn != 0 && r.turn == r.atTurn
	switch {
	case !r.continues():
		r.restart(start, at)
	case c.cached && !sequence.MovesBackward(start, r.own, increment):
		// The statement has fetched these values itself.
	case c.cached:
		r.own = start
		r.at = at
	case sameTurn || s.directlyFollows(r, c.Block.First): // A time-ordered sequence skips values by itself.
		r.own = sequence.Earlier(r.own, start, increment) // A CYCLE sequence may have wrapped around.
		r.at = at
	default:
		r.passGap(start, at, sameScope)
	}

	r.atTurn = r.turn
	r.floor = sequence.Earlier(r.floor, start, increment)
	r.latest = latest
	r.start = start
	r.argument = a
	r.allocated = true
	r.direct = r.direct || !c.cached || r.turn != 0
	r.spare = spare
	r.onlySaw = false
}

// restart begins a reading again.
func (r *reading) restart(floor, at sequence.State) {
	r.seen = true
	r.floor, r.own, r.at = floor, floor, at
	r.hasGap, r.allocated, r.direct, r.spare, r.used, r.locked = false, false, false, false, false, false
	r.argument = nil
	r.atTurn = 0
}

// enter notes the scope of a read, and reports whether the previous read had the same one. It assumes that a function
// which reads the position for its own setval does not compute that from a value that its caller has received.
func (r *reading) enter(next uint64) (same bool) {
	same = r.readIn == next
	r.readIn = next
	r.hasGap = r.hasGap && same
	return same
}

// passGap notes a read after other sessions have received values.
func (r *reading) passGap(own, at sequence.State, sameScope bool) {
	if sameScope && !r.hasGap {
		r.hasGap = true
		r.beforeGap = r.at
	}

	r.own = own
	r.at = at
}

// directlyFollows reports whether v is the next value after the position that the statement has seen.
func (s *Caller) directlyFollows(r *reading, v int64) bool {
	seq := s.sequenceIn(s.View.Catalog, r.entry.oid)
	if seq == nil {
		return false
	}

	next, _, err := sequence.Reserve(seq.Params, r.at, 1)
	return err == nil && next.First == v
}

// Read is like Position, for a statement that can call setval.
func (s *Caller) Read(oid engine.OID) (engine.Position, error) { return s.read(oid, s.sharedPosition) }

// read is like Read, with the function that reads a shared position without a turn.
func (s *Caller) read(oid engine.OID, shared func(*entry) (engine.Position, error)) (engine.Position, error) {
	return s.position(oid, func(e *entry) (engine.Position, error) {
		at, err := s.readInTurn(e, shared)
		if err == nil {
			s.noteRead(e, at.State)
		}
		return at, err
	})
}

// Saw notes a position from the statistics or from seqd.advance. One statement often passes all sequences through
// those, so Saw notes the position only if a setval is expected.
func (s *Caller) Saw(oid engine.OID, at sequence.State) {
	expected := s.Outlook.Effect != setvals.None || s.State.watch.argumentOf(oid) != nil
	if _, _, skips := s.View.Tx.PendingSkip(oid); !expected || skips || s.private(oid) != nil {
		return
	}

	e, err := s.entryFor(oid)
	if err != nil {
		return
	}

	r := s.State.readingOf(e)
	first := !r.continues()
	s.noteRead(e, at)
	r.onlySaw = first
}

// noteRead adds a position that the statement has read to the reading of its sequence.
func (s *Caller) noteRead(e *entry, at sequence.State) {
	seq := s.sequenceIn(s.View.Catalog, e.oid)
	if seq == nil {
		return
	}

	// To make the sequence return last_value next is a peek, and not a move back.
	increment := seq.Params.Increment
	floor := sequence.State{LastValue: at.LastValue}
	if !at.IsCalled {
		floor = sequence.Before(at.LastValue, increment)
	}

	r := s.State.readingOf(e)
	a := s.State.watch.argumentOf(e.oid)

	// The nextval of a function that has returned, such as the trigger of an earlier row, was not for this setval.
	if hasReturned := s.Outlook.Outer < r.readIn && r.readIn < s.Outlook.Scope; hasReturned {
		r.allocated = r.allocated && r.at.Same(at)
		if r.allocated {
			r.readIn = s.Outlook.Scope
		}
	}

	switch {
	case !r.continues():
		r.enter(s.Outlook.Scope)
		r.restart(floor, at)
	case r.allocated:
		// A block starts at its nextval, whatever the statement reads afterward.
		if a != nil && a == r.argument {
			a.reads = true
		}
	default:
		if sameScope := r.enter(s.Outlook.Scope); !r.at.Same(at) {
			r.passGap(floor, at, sameScope)
		}
	}

	r.floor = sequence.Earlier(r.floor, floor, increment)
	r.latest = at
	r.direct = true
	r.onlySaw = false
}
