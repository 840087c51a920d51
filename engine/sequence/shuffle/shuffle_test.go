package shuffle

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
)

var secret = [16]byte{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15}

// TestVectors pins the persistent format. The expected values come from an independent implementation.
func TestVectors(t *testing.T) {
	for _, v := range []struct {
		min, max int64
		values   [3]int64
	}{
		{100_000_000, 999_999_999, [3]int64{397184439, 496608521, 867690552}},
		{1, 1<<53 - 1, [3]int64{4644031405699211, 2331416855889829, 6067185798492777}},
		{1, math.MaxInt64, [3]int64{3194823907842227322, 6836069859908402674, 6577236007148444910}},
	} {
		p := For(Key{secret, v.min, v.max})
		for _, upcoming := range []uint64{1, 2, 100} {
			var c Cursor
			for i, want := range v.values {
				position := v.min + int64(i)
				if got := c.Value(p, position, upcoming); got != want || p.Position(want) != position {
					t.Errorf("%d..%d: position %d has value %d, want %d; inverse %d",
						v.min, v.max, position, got, want, p.Position(want))
				}
			}
		}
	}
}

func TestEveryValueOccursOnce(t *testing.T) {
	for _, size := range testskip.Size(t, []int64{MinSize}, []int64{MinSize, 1 << 20, 1<<20 + 1}) {
		const low = -1000
		p := For(Key{secret, low, low + size - 1})
		seen := make([]bool, size)
		var c Cursor
		for i := range size {
			v := c.Value(p, low+i, uint64(size-i)) - low
			if v < 0 || v >= size || seen[v] {
				t.Fatalf("size %d: value %d is out of range or a duplicate", size, v+low)
			}
			seen[v] = true
		}
	}
}

// TestInverse alternates between permutations, so it also detects a Cursor that returns another permutation's value.
func TestInverse(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var c Cursor
	for _, r := range [][2]int64{{math.MinInt64, math.MaxInt64}, {1, math.MaxInt64}, {math.MinInt64, 0}, {0, 1 << 40}} {
		both := []*Permutation{For(Key{secret, r[0], r[1]}), For(Key{[16]byte{1}, r[0], r[1]})}
		positions := []int64{r[0], r[1]}
		for range 1000 {
			positions = append(positions, r[0]+int64(random.Uint64N(uint64(r[1]-r[0]))))
		}

		for _, position := range positions {
			for _, p := range both {
				if v := c.Value(p, position, 1); v < r[0] || v > r[1] || p.Position(v) != position {
					t.Fatalf("%v: position %d has value %d, whose position is %d", r, position, v, p.Position(v))
				}
			}
		}
	}
}

func TestPermutationsAreShared(t *testing.T) {
	if a, b := For(Key{secret, 1, MinSize}), For(Key{secret, 1, MinSize}); a != b {
		t.Error("the same key has two permutations")
	}
}

func BenchmarkValue(b *testing.B) {
	for _, upcoming := range []uint64{1, lanes} {
		b.Run(fmt.Sprint("upcoming=", upcoming), func(b *testing.B) {
			p := For(Key{secret, 1, math.MaxInt64})
			var c Cursor
			for position := int64(1); b.Loop(); position++ {
				c.Value(p, position, upcoming)
			}
		})
	}
}
