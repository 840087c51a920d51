package counters

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
)

// TestSearch compares search with a linear scan, in leaves with long and short runs of names of equal length.
func TestSearch(t *testing.T) {
	rng := rand.New(rand.NewPCG(4, 4))
	for _, lengths := range [][]int{{4}, {0, 1, 2, 3}, {4, 4, 4, 4, 4, 4, 5}, {4, 127, 128, 256}, {130}} {
		for range 20 {
			var data []byte
			for range leafMax {
				name := make([]byte, lengths[rng.IntN(len(lengths))])
				for i := range min(len(name), 5) {
					name[i] = byte(3 + rng.IntN(3)) // These bytes also occur as lengths.
				}

				var want place
				for want.start < len(data) {
					other, end := entryAt(data, want.start)
					if order := bytes.Compare(other, name); order >= 0 {
						want.found = order == 0
						break
					}
					want.start = end
				}

				if got := search(data, name); got != want {
					t.Fatalf("search(%v, %v) = %+v, want %+v", data, name, got, want)
				}
				if !want.found {
					data = insert(data, want.start, name, 0x0404040404040404)
				}
			}
		}
	}
}

// TestMemoryPerKey measures the live heap of 8-byte keys. The larger size has the smallest leaves, as ten million keys
// do.
func TestMemoryPerKey(t *testing.T) {
	for _, n := range testskip.Size(t, []int{100_000}, []int{100_000, 156_250}) {
		keys := make([]string, n)
		for i := range keys {
			keys[i] = key(i)
		}

		empty, s := liveHeap(), &Set{}
		for _, k := range keys {
			s.Load(rules, k, 1)
		}

		live := (liveHeap() - empty) / float64(n)
		if live > 22 || live*float64(n) > float64(s.Bytes()) {
			t.Errorf("%d keys use %.1f bytes each, and are charged %d in total", n, live, s.Bytes())
		}

		runtime.KeepAlive(keys)
	}
}

// TestArrayInLargeSet compares an array, for which Allocate prefetches, with single allocations.
func TestArrayInLargeSet(t *testing.T) {
	array := withKeys(prefetchLeast)
	single := array.Snapshot()
	var keys []string
	var want []int64
	for i := range 20*PrefetchGroup + 1 {
		keys = append(keys, []string{"00000007", key(i / 2), ""}[i%3])
		v, _ := single.Allocate(rules, keys[i:], nil)
		want = append(want, v...)
	}

	if got, err := array.Allocate(rules, keys, nil); err != nil || !slices.Equal(got, want) || !reflect.DeepEqual(encode(array), encode(single)) {
		t.Errorf("got %v, %v; want %v and an equal set", got, err, want)
	}
}
