package engine

import (
	"errors"
	"math"

	"seqd/engine/sequence"
)

// This file defines the two requests with which a session runs a setval that follows a read of the same sequence. They
// go to the leader's memory, and are never stored.

// Swap asks the leader to compare the exact position with From, and to set it to To if that needs no commit. That is
// the case if the change is equivalent to an allocation (see Sequence.ValuesBetween) of at most Limit values.
type Swap struct {
	From, To sequence.State
	Limit    uint64
	// Spare is the size of a range that the leader allocates instead if the position is not From. It allocates none if
	// the size is 0, or if Sequence.HasRoomFor is false.
	Spare uint64
}

// Plan returns what the request does to a sequence at the given position, and how many values it allocates.
func (q Swap) Plan(seq *Sequence, at sequence.State) (SwapOutcome, uint64) {
	if !at.Same(q.From) {
		if seq.Uncached() && seq.HasRoomFor(at, q.Spare) {
			return SwapConflict, q.Spare
		}
		return SwapConflict, 0
	}

	if n, ok := seq.ValuesBetween(q.From, q.To); ok && n <= q.Limit {
		return Swapped, n
	}
	return SwapInLog, 0
}

// SwapOutcome says what a Swap has done.
type SwapOutcome byte

// The outcomes of a Swap. Their numbers are sent between nodes.
const (
	Swapped      SwapOutcome = iota // The position is now To.
	SwapInLog                       // The position is still From, and only a SetVal can change it.
	SwapConflict                    // The position was not From.
)

// SwapResult is the answer to a Swap.
type SwapResult struct {
	Outcome SwapOutcome
	At      sequence.State // The exact position that was compared with From.
	// Block holds the values that the session has received: those up to To, or the spare range. Its Increment is 0 if
	// there are none.
	Block sequence.Block
	Epoch uint64
}

// ErrRepeatSetval asks the executor to evaluate the arguments of a setval again. It never reaches a client.
var ErrRepeatSetval = errors.New("the arguments of setval are outdated")

// Uncached reports whether no session or node can have cached values of the sequence. Otherwise a setval must start a
// new epoch, which needs a commit.
func (s *Sequence) Uncached() bool {
	return s.Params.Cache == 1 && s.Order == OrderStrict && s.Offline() == 0
}

// ValuesBetween returns the number of values whose allocation has the same effect as a setval from one position to
// another. ok is false unless the sequence is uncached, and the setval does not move it back or between increments.
func (s *Sequence) ValuesBetween(from, to sequence.State) (n uint64, ok bool) {
	p := s.Params
	forward := p.InBounds(from.LastValue) && p.InBounds(to.LastValue) && !sequence.MovesBackward(to, from, p.Increment)
	if !forward || !s.Uncached() || s.Values() == ShuffledValues {
		return 0, false
	}

	steps := p.StepsLeft(from.LastValue) - p.StepsLeft(to.LastValue)
	return sequence.Skipped(p, from, to), steps < math.MaxInt64 && sequence.Apart(from.LastValue, to.LastValue, p.Increment)
}

// MaxSwap is the usual limit of a Swap. A setval that goes further is a jump, which must not count as use in the
// forecast of exhaustion.
const MaxSwap = 1 << 20

// HasRoomFor reports whether a setval may allocate n values after a position in the hope of using them. They must
// all exist, because a shortened range would exhaust the sequence. They must also be few enough to skip. A small
// sequence is judged by all of its values, so that ordinary blocks fit up to its limit.
func (s *Sequence) HasRoomFor(at sequence.State, n uint64) bool {
	const ordinaryBlock, shareOfAll = 1024, 16

	p := s.Params
	left, all := p.ValuesLeft(at), max(p.StepsLeft(p.Min), p.StepsLeft(p.Max))
	return n <= left && n <= max(MaxSwap, left/ReserveDivisor) && n <= max(ordinaryBlock, all/shareOfAll)
}

// TurnAction is a request of a session that expects to call setval. During the session's turn, the leader makes other
// sessions wait, so that the position is still the same when setval compares it.
type TurnAction byte

// The actions. Their numbers are sent between nodes.
const (
	TurnRead     TurnAction = iota // Return the position, and begin a turn unless the session has one.
	TurnNext                       // End the session's turn, allocate one fetch, and begin a new turn.
	TurnContinue                   // Allocate one fetch, in the session's turn if that still lasts.
)

// TurnResult is the answer to a TurnAction.
type TurnResult struct {
	At    Position       // The position after the action. An allocation sets only its Epoch.
	Block sequence.Block // The allocated values.
	Turn  uint64         // Identifies the session's turn; 0 if it has none.
}
