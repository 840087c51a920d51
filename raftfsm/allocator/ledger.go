package allocator

import (
	"fmt"

	"seqd/engine"
	"seqd/engine/invariant"
	"seqd/engine/sequence"
)

// This file asserts the invariants that keep values unique (see package invariant). The checks compare the results
// that leave the allocator with two facts: the values that have left it before, and the position that the Raft log has
// reported. They use neither the reserved ranges nor the arithmetic that computed the results.
//
// Waiting requests are served while their reservation is applied, and the node must not stop there. A check therefore
// only records a breach. The goroutine of each request calls Allocator.assertIntact before it returns a result, and so
// does the goroutine that is about to propose a position.

// ledger records how far clients may have received the values of a sequence in its current epoch.
type ledger struct {
	// last and called are the two fields of a boundary. A nested struct would add padding to every Sequence.
	last   int64
	called bool
	// direction is the sign of the increment. It is 0 if nothing is checked, as for a CYCLE sequence.
	direction int8
	// issued is set once this leadership has returned a value. Until then, the ledger only copies the Raft log.
	issued bool
}

// A boundary lies directly before or after a value. The values up to it count as used.
type boundary struct {
	value int64
	after bool
}

// boundaryOf returns the boundary between the used and the unused values at a position.
func boundaryOf(s sequence.State) boundary { return boundary{value: s.LastValue, after: s.IsCalled} }

// received returns the boundary up to which clients may have received values.
func (l *ledger) received() boundary { return boundary{value: l.last, after: l.called} }

func (l *ledger) setReceived(b boundary) {
	l.last = b.value
	l.called = b.after
}

// startOf returns the boundary after the value that precedes b, or the one before b if no bigint precedes it.
func startOf(b sequence.Block) boundary { return boundaryOf(sequence.Before(b.First, b.Increment)) }

// String implements fmt.Stringer.
func (b boundary) String() string { return fmt.Sprintf("%d (is_called=%t)", b.value, b.after) }

// precedes reports whether the sequence reaches a before b. It is always false if nothing is checked.
func (l *ledger) precedes(a, b boundary) bool {
	switch {
	case l.direction == 0:
		return false
	case a.value == b.value:
		return !a.after && b.after
	}

	return (a.value < b.value) == (l.direction > 0)
}

// directionOf returns the value of ledger.direction for a sequence with the given parameters.
func directionOf(p sequence.Params) int8 {
	switch {
	case p.Cycle:
		return 0
	case p.Increment < 0:
		return -1
	}

	return 1
}

// open starts the ledger at a position from the Raft log, for a new epoch or a new leadership.
func (l *ledger) open(p sequence.Params, at sequence.State) {
	*l = ledger{last: at.LastValue, called: at.IsCalled, direction: directionOf(p)}
}

// redefined suspends the checks until the next epoch if the order of the values has changed.
func (l *ledger) redefined(p sequence.Params) {
	if directionOf(p) != l.direction {
		l.direction = 0
	}
}

// reserved notes a reservation. If an entry of the previous leadership was still being applied when the ledger was
// opened, the first reservation can start before the ledger's position. The Raft log is right in that case, so the
// ledger moves back, unless this leadership has already returned a value.
func (l *ledger) reserved(b sequence.Block) {
	start := startOf(b)
	if !l.issued && l.precedes(start, l.received()) {
		l.setReceived(start)
	}
}

// checkIssued checks and records a block that a request is about to receive. The block must end within the reservation
// and within the archive's margin, and must follow all values that clients have received. s.mu must be held.
func (s *Sequence) checkIssued(b sequence.Block) {
	l := &s.ledger
	start := boundary{value: b.First, after: false}
	end := boundary{value: b.Last, after: true}

	switch {
	case l.precedes(boundaryOf(s.replicated), end):
		s.breached(invariant.WithinReservation, "allocated %d to %d, but the reservation ends at %v",
			b.First, b.Last, boundaryOf(s.replicated))
	case s.margin != nil && l.precedes(s.margin.reach, end):
		s.breached(invariant.WithinMargin, "allocated %d to %d, but a restore could continue from %v",
			b.First, b.Last, s.margin.reach)
	case l.precedes(start, l.received()), l.precedes(end, start):
		s.breached(invariant.NeverBack, "allocated %d to %d, but clients have received values up to %v",
			b.First, b.Last, l.received())
	}

	l.setReceived(end)
	l.issued = true
}

// checkTakenBack checks and records that a node's unused values will be allocated again. s.mu must be held.
func (s *Sequence) checkTakenBack(b sequence.Block) {
	l := &s.ledger
	end := boundary{value: b.Last, after: true}
	if l.precedes(end, l.received()) {
		s.breached(invariant.NeverBack, "took back %d to %d, but clients have received values up to %v",
			b.First, b.Last, l.received())
	}
	l.setReceived(startOf(b))
}

// checkPosition checks a position from which the sequence may continue: one for the Raft log, or one that a session
// reads. s.mu must be held.
func (s *Sequence) checkPosition(at sequence.State) {
	l := &s.ledger
	if l.precedes(boundaryOf(at), l.received()) {
		s.breached(invariant.NeverBack, "the position is %v, but clients have received values up to %v",
			boundaryOf(at), l.received())
	}
}

// checkRelease checks a position for the Raft log while the allocator keeps serving. The position must also cover the
// values that remain reserved in memory. s.mu must be held.
func (s *Sequence) checkRelease(item engine.ReleaseItem) {
	s.checkPosition(item.State)
	for _, b := range s.ranges {
		end := boundary{value: b.Last, after: true}
		if s.ledger.precedes(boundaryOf(item.State), end) {
			s.breached(invariant.WithinReservation,
				"the reservation would end at %v, but values up to %d remain in use",
				boundaryOf(item.State), b.Last)
		}
	}
}

// breach describes a broken invariant.
type breach struct {
	rule    invariant.Rule
	details string
}

// breached records a broken invariant, unless the allocator has already recorded one. It does not stop the node;
// assertIntact does. s.mu must be held.
func (s *Sequence) breached(rule invariant.Rule, format string, args ...any) {
	details := fmt.Sprintf("sequence %q (OID %d in database %d, epoch %d): %s",
		s.def.Name, s.id.Sequence, s.id.Database, s.epoch.Load(), fmt.Sprintf(format, args...))
	s.a.breach.CompareAndSwap(nil, &breach{rule: rule, details: details})
}

// assertIntact stops the node if a check has failed, for any sequence. It must not be called under Applied.
func (a *Allocator) assertIntact() {
	if b := a.breach.Load(); b != nil {
		invariant.Broken(b.rule, "%s", b.details)
	}
}
