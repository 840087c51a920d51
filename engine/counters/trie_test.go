package counters

import (
	"bytes"
	"fmt"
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

		empty := liveHeap()
		s := &Set{}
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

	got, err := array.Allocate(rules, keys, nil)
	if err != nil || !slices.Equal(got, want) || !reflect.DeepEqual(encode(array), encode(single)) {
		t.Errorf("got %v, %v; want %v and an equal set", got, err, want)
	}
}

// checkStrides verifies the stride of every leaf below n, and returns the number of leaves that have one.
func checkStrides(t *testing.T, n *node) (leaves int) {
	if n == nil {
		return 0
	}

	for _, child := range n.children {
		leaves += checkStrides(t, child)
	}
	if n.stride == 0 {
		return leaves
	}

	for i := range n.count {
		if _, end := n.entryAt(i * n.stride); end != (i+1)*n.stride {
			t.Fatalf("entry %d of a leaf with the stride %d ends at %d", i, n.stride, end)
		}
	}

	return 1
}

// TestKeysOfEqualLength grows, shrinks, copies and decodes a set in which a few keys are one byte longer or shorter
// than the others. With a wrong stride, a search would miss a key, which would then start again.
func TestKeysOfEqualLength(t *testing.T) {
	const keys, phase = 700, 2500

	for seed := range testskip.Seeds(t, testskip.Count(t, 3, 60)) {
		rng := rand.New(rand.NewPCG(seed, 1))
		length := []int{8, 127, 200}[seed%3]
		s := &Set{}
		want := map[string]int64{}
		withStride := 0

		for i := range 4 * phase {
			n := rng.IntN(keys)
			key := fmt.Sprintf("%0*d", length, n)
			if n < 4 {
				key = fmt.Sprintf("%0*d", length+n%2*2-1, seed*4+uint64(n))
			}

			if deleting := i/phase%2 == 1; deleting && rng.IntN(10) > 0 {
				s.Delete(key)
				delete(want, key)
			} else {
				want[key]++
				if got, err := s.Next(rules, key); err != nil || got != want[key] {
					t.Fatalf("seed %d: key %s returned %d, %v; want %d", seed, key, got, err, want[key])
				}
			}

			switch rng.IntN(200) {
			case 0:
				s = mustDecode(t, encode(s))[0]
			case 1, 2, 3, 4:
				withStride += checkStrides(t, s.keys.root)
				s = s.Fork()
			}
		}

		if withStride == 0 {
			t.Errorf("seed %d: no leaf had a stride", seed)
		}
	}
}

// TestPrefetchStaysWithinLeaves halves leaves of every size toward their first, middle and last entries.
func TestPrefetchStaysWithinLeaves(t *testing.T) {
	for _, length := range []int{3, 36, MaxKey} {
		var data []byte
		name := func(i int) string { return fmt.Sprintf("%0*d", length, i) }

		for count := 1; count <= leafMax; count++ {
			data = insert(data, len(data), []byte(name(count)), 1)
			for _, key := range []string{"", name(count / 2), "z"} {
				p := leafPart{data: data, count: count, stride: strideOf(data)}
				for p.worthHalving() {
					p.halve(key)
				}
				if len(p.data) != p.count*p.stride {
					t.Fatalf("%d keys of %d bytes: %d entries have %d bytes", count, length, p.count, len(p.data))
				}
			}
		}
	}
}
