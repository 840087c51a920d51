package advance

import (
	"math/rand/v2"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/engine/sequence"
)

// TestUnclaimedNumbers stores a random part of a series, and lets seqd remember a random part of that.
func TestUnclaimedNumbers(t *testing.T) {
	for seed := range uint64(1000) {
		r := rand.New(rand.NewPCG(seed, 0))
		p := newKeyModel(r).params
		at := func(step int) int64 { return p.Start + int64(step)*p.Increment }

		c := &comparison{Findings: &Findings{}, params: p, gaps: KeepGaps}
		must.OK(t, c.startKey(record{Key: "k"}, map[string]int64{"k": at(15)}))

		want := map[int64]bool{}
		for step := range 20 {
			documents := r.IntN(3)
			isUnclaimed := documents > 0 && step <= 15
			for range documents {
				known := r.IntN(4) == 0
				must.OK(t, c.addDocument(record{"k", "r", at(step), true}, at(step), known))
				isUnclaimed = isUnclaimed && !known
			}
			want[at(step)] = isUnclaimed
		}

		must.OK(t, c.endKey(true))
		got := c.takeUnclaimed(true)
		for number := p.Start - 70; number < p.Start+70; number++ {
			if got.contains(p, "k", number) != want[number] {
				t.Fatalf("seed %d: %v is wrong about %d", seed, got, number)
			}
		}
	}
}

// The requests of a key are read once, unless its unclaimed numbers would take too much memory.
func TestUnclaimedNumbersAreBounded(t *testing.T) {
	for stride, want := range map[int64]int{1: 0, 2: 2} {
		c := &comparison{Findings: &Findings{}, params: sequence.Params{Start: 1, Increment: 1, Min: 1, Max: 1 << 40}}
		must.OK(t, c.startKey(record{Key: "k"}, map[string]int64{"k": 1 << 40}))

		reads := 0
		for n := range int64(2*maxUnclaimedBlocks + 3*batchSize) {
			if err := c.addDocument(record{"k", "r", 1 + n*stride, true}, 0, false); err != nil {
				t.Fatal(err)
			}
			if n%batchSize == 0 {
				reads += len(c.takeUnclaimed(false))
			}
		}

		if reads != want {
			t.Errorf("with a stride of %d, the requests are read %d times before the end, want %d", stride, reads, want)
		}
	}
}
