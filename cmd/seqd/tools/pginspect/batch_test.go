package pginspect

import (
	"math"
	"slices"
	"testing"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
)

func TestNextBatch(t *testing.T) {
	tasks := []*task{
		{relations: []uint32{1}, indexes: 5}, {relations: []uint32{2, 9}}, {relations: []uint32{3}, indexes: 3},
		{relations: []uint32{4}}, {bytes: batchBytes + 1}, {}, {indexes: 20},
	}

	var sizes []int
	for rest := tasks; len(rest) > 0; {
		batch, taken := nextBatch(rest, map[uint32]bool{9: true}, 10)
		sizes = append(sizes, len(batch))
		rest = rest[taken:]
	}

	if !slices.Equal(sizes, []int{2, 1, 1, 1, 1}) || tasks[1].err != errLocked {
		t.Errorf("batch sizes %v, error of the locked task: %v", sizes, tasks[1].err)
	}
}

// TestExtremePools checks the arithmetic on pools at the limits of bigint.
func TestExtremePools(t *testing.T) {
	const lowest, highest = math.MinInt64, math.MaxInt64
	for _, c := range []struct{ increment, next, furthest, from, past int64 }{
		{50, 1, 51, -48, 51},
		{50, 1, 52, -48, 101},
		{-50, -1, -52, 48, -101},
		{50, lowest, highest, lowest, highest - 15},
		{-50, highest, lowest, highest, lowest + 15},
		{1, lowest, highest, lowest, highest},
		{lowest, 0, -1, highest, lowest},
	} {
		s := &Sequence{Increment: c.increment, Min: lowest, Max: highest, Last: c.next}
		found := check{Sequence: s, Column: &Column{Formula: &plain}, Furthest: c.furthest}
		if found.searchStart() != c.from || found.PastFurthest() != c.past {
			t.Errorf("%+v: from %d, past %d", c, found.searchStart(), found.PastFurthest())
		}
	}
}
