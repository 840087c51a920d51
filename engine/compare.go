package engine

import (
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// Comparison makes a SetVal depend on the exact position of its sequence at the time when the command is applied.
type Comparison struct {
	// From is the position that the proposer has read. The command fails with ErrMoved unless it is still the exact
	// position, apart from its LogCount. It is ignored if Forward is set.
	From sequence.State
	// Forward means that the command never fails because of the position. It stores the later of its State and the
	// exact position, with a LogCount of 0, and starts a new epoch either way. Only the result's Effect.State shows
	// which position was stored.
	Forward bool
	// Exact has zero or one item, which the leader fills in while the sequence is frozen, like Commit.Exact. Without
	// an item of this sequence for which Store.Current is true, the replicated position is the exact one.
	//
	// Invariant: after reading the position, the leader allocates no values from the sequence until the command is
	// applied.
	Exact []ReleaseItem
}

// ErrMoved reports that a sequence was no longer at Comparison.From. The command had no effect. Test for it with
// errors.Is, which compares the code and the message. Snapshots store the message, so it must never change.
var ErrMoved = sqlstate.New(sqlstate.SerializationFailure,
	"could not serialize access because the sequence was used after its position had been read").
	WithHint("Retry the statement.")

// setValState returns the position that c stores, or ErrMoved. It changes nothing.
func (s *Store) setValState(seq *Sequence, c *SetVal) (sequence.State, *sqlstate.Error) {
	if c.Compare == nil {
		return c.State, nil
	}

	exact := s.exactIn(c.Compare.Exact, c.ID)
	if !c.Compare.Forward {
		if !exact.Same(c.Compare.From) {
			return sequence.State{}, new(*ErrMoved) // A copy, because callers may add context to an error.
		}
		return c.State, nil
	}

	later := sequence.Later(c.State, exact, seq.Params.Increment)
	later.LogCount = 0

	return later, nil
}

// exactIn returns the position in the sequence's current item, or its replicated position if it has no such item.
func (s *Store) exactIn(items []ReleaseItem, id SequenceID) sequence.State {
	for _, item := range items {
		if item.ID == id && s.Current(item) {
			return item.State
		}
	}

	pos, _ := s.Position(id)
	return pos.State
}
