package sequence

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func valuesOf(b Block) (list []int64) {
	for i := range b.Count() {
		list = append(list, b.First+int64(i)*b.Increment)
	}
	return list
}

// TestCoverAndMayShare compares both functions with the values of small random blocks.
func TestCoverAndMayShare(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	random := func() Block {
		b := Block{First: r.Int64N(40) - 20, Increment: (1 + r.Int64N(6)) * (1 - 2*r.Int64N(2))}
		b.Last = b.First + r.Int64N(4)*b.Increment
		return b
	}

	for range 20_000 {
		a, b := random(), random()
		cover := valuesOf(Cover(a, b))
		for _, v := range slices.Concat(valuesOf(a), valuesOf(b)) {
			if !slices.Contains(cover, v) {
				t.Fatalf("the cover of %v and %v lacks %d", a, b, v)
			}
		}

		shares := slices.ContainsFunc(valuesOf(a), func(v int64) bool { return slices.Contains(valuesOf(b), v) })
		exact := a.Count() == 1 || b.Count() == 1
		if got := MayShare(a, b); got != shares && (shares || exact) {
			t.Fatalf("MayShare(%v, %v) is %t", a, b, got)
		}
	}
}

func TestCoverOfEmptyAndDistantBlocks(t *testing.T) {
	low := Block{First: math.MinInt64, Last: math.MinInt64, Increment: 1}
	high := Block{First: math.MaxInt64, Last: math.MaxInt64, Increment: -1}
	if got := Cover(low, high); !MayShare(got, low) || !MayShare(got, high) {
		t.Errorf("the cover of both limits is %v", got)
	}
	if Cover(Block{}, Block{}) != (Block{}) || Cover(Block{}, low) != low || MayShare(Block{}, Cover(low, high)) {
		t.Error("the zero Block is not treated as empty")
	}
}
