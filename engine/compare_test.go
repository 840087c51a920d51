package engine

import (
	"errors"
	"testing"

	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

func calledAt(v int64) sequence.State { return sequence.State{LastValue: v, IsCalled: true} }

// TestComparison applies a SetVal to a sequence whose replicated position is 40, and whose leader has allocated up
// to 10.
func TestComparison(t *testing.T) {
	current := func(*ReleaseItem) {}
	otherEpoch := func(item *ReleaseItem) { item.Epoch++ }
	outdated := func(item *ReleaseItem) { item.Seen-- }
	outOfBounds := func(item *ReleaseItem) { item.State.LastValue = -1 }
	otherSequence := func(item *ReleaseItem) { item.ID.Sequence = keyedB }

	from := func(state sequence.State) Comparison { return Comparison{From: state} }
	forward := Comparison{Forward: true, From: calledAt(77)}
	logged := sequence.State{LastValue: 20, LogCount: 5, IsCalled: true}
	uncalled := sequence.State{LastValue: 10}
	otherLogCount := sequence.State{LastValue: 10, LogCount: 7, IsCalled: true}
	var moved sequence.State

	for name, test := range map[string]struct {
		item     func(*ReleaseItem) // Changes the item of Exact. If it is nil, there is no item.
		compare  Comparison
		to, want sequence.State
	}{
		"exact position":              {current, from(calledAt(10)), logged, logged},
		"backward":                    {current, from(calledAt(10)), calledAt(3), calledAt(3)},
		"another log_cnt":             {current, from(otherLogCount), logged, logged},
		"another value":               {current, from(calledAt(9)), logged, moved},
		"another is_called":           {current, from(uncalled), logged, moved},
		"replicated despite an item":  {current, from(calledAt(40)), logged, moved},
		"replicated without an item":  {nil, from(calledAt(40)), logged, logged},
		"no item":                     {nil, from(calledAt(10)), logged, moved},
		"item of another epoch":       {otherEpoch, from(calledAt(10)), logged, moved},
		"outdated item":               {outdated, from(calledAt(10)), logged, moved},
		"forward":                     {current, forward, logged, calledAt(20)},
		"forward, overtaken":          {current, forward, calledAt(9), calledAt(10)},
		"forward, same value":         {current, forward, uncalled, calledAt(10)},
		"forward, no item":            {nil, forward, logged, calledAt(40)},
		"forward, another epoch":      {otherEpoch, forward, logged, calledAt(40)},
		"forward, outdated item":      {outdated, forward, logged, calledAt(40)},
		"forward, item out of bounds": {outOfBounds, forward, logged, calledAt(40)},
		"forward, another sequence":   {otherSequence, forward, logged, calledAt(40)},
		"forward, past reservations":  {otherEpoch, forward, calledAt(41), calledAt(41)},
	} {
		t.Run(name, func(t *testing.T) {
			s := newKeyStore(t)
			read := s.reserve(20)
			before := s.reserve(20)

			// Without a Comparison, this Seen would make the command fail.
			c := &SetVal{ID: idA, State: test.to, Seen: read.Serial, Compare: &test.compare}
			if test.item != nil {
				item := ReleaseItem{ID: idA, Epoch: before.Epoch, State: calledAt(10), Seen: before.Serial}
				item.State.LogCount = 23
				test.item(&item)
				c.Compare.Exact = []ReleaseItem{item}
			}

			r := s.apply(c)
			after, _ := s.Position(idA)
			if test.want == moved {
				if !errors.Is(r.Err, ErrMoved) || len(r.Effects) > 0 || after != before {
					t.Fatalf("got %+v and the position %+v, want ErrMoved and %+v", r, after, before)
				}
				return
			}

			effect := Effect{Kind: EffectReset, ID: idA, Epoch: s.index, State: test.want}
			if r.Err != nil || len(r.Effects) != 1 || r.Effects[0] != effect {
				t.Errorf("got %+v, want the effect %+v", r, effect)
			}
			if want := (Position{State: test.want, Epoch: s.index, Serial: s.index}); after != want {
				t.Errorf("the position is %+v, want %+v", after, want)
			}
		})
	}
}

func TestForwardFollowsTheIncrement(t *testing.T) {
	s := newKeyStore(t)
	s.apply(s.rewrite(MoveNone, func(seq *Sequence) { seq.Params.Increment = -1 }))
	s.apply(&SetVal{ID: idA, State: calledAt(50)})

	for _, step := range []struct{ to, want int64 }{{60, 50}, {40, 40}} {
		s.apply(&SetVal{ID: idA, State: calledAt(step.to), Compare: &Comparison{Forward: true}})
		if pos, _ := s.Position(idA); pos.State != calledAt(step.want) {
			t.Errorf("a move to %d has stored %+v, want %d", step.to, pos.State, step.want)
		}
	}
}

// A session retries after ErrMoved, so that error must not hide one that a retry cannot fix.
func TestComparisonComesLast(t *testing.T) {
	for _, compare := range []*Comparison{{From: calledAt(77)}, {Forward: true}} {
		s := newKeyStore(t)
		r := s.apply(&SetVal{ID: idA, State: calledAt(0), Compare: compare})
		if !errors.Is(r.Err, CheckSetVal(s.seq(keyedA), 0)) {
			t.Errorf("%+v outside the bounds: got %v", compare, r.Err)
		}

		s.apply(s.rewrite(MoveNone, secret(1)))
		r = s.apply(&SetVal{ID: idA, State: calledAt(5), Compare: compare})
		if !errors.Is(r.Err, ErrSetShuffled("setval", s.seq(keyedA))) {
			t.Errorf("%+v on a shuffled sequence: got %v", compare, r.Err)
		}
	}
}

// Other nodes and stored results have only the text of the error.
func TestErrMovedKeepsItsStoredForm(t *testing.T) {
	stored := sqlstate.New(sqlstate.SerializationFailure,
		"could not serialize access because the sequence was used after its position had been read")
	if !errors.Is(stored, ErrMoved) {
		t.Errorf("ErrMoved has changed to %v", ErrMoved)
	}
	if errors.Is(ErrConcurrentUpdate(), ErrMoved) {
		t.Error("another serialization failure counts as ErrMoved")
	}
}
