package engine

import (
	"testing"

	"seqd/engine/sequence"
)

// TestRoom verifies the number of remaining values and the used fraction of a sequence.
func TestRoom(t *testing.T) {
	c := NewStore().Catalog()
	db, _ := c.Database("postgres")
	for _, x := range []struct {
		p    sequence.Params
		last int64
		left uint64
		used float64
		ends bool
	}{
		{sequence.Params{Start: 1, Increment: 1, Min: 1, Max: 100}, 80, 20, 0.8, true},
		{sequence.Params{Start: 51, Increment: 1, Min: 1, Max: 100}, 75, 25, 0.5, true},
		{sequence.Params{Start: -1, Increment: -2, Min: -100, Max: -1, Cycle: true}, -49, 25, 0.5, false},
		{sequence.Params{Start: 1, Increment: 1, Min: 1, Max: 100}, 100, 0, 1, true},
		{sequence.Params{Start: -50, Increment: 1, Min: -100, Max: 100}, -79, 179, 0, true},
	} {
		r := db.RoomOf(&Sequence{Params: x.p}, sequence.State{LastValue: x.last, IsCalled: true})
		if r.Left != x.left || r.Used != x.used || r.Ends != x.ends {
			t.Errorf("%+v at %d: %+v", x.p, x.last, r)
		}
	}
}
