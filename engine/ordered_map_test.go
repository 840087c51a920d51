package engine

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestTableIsAMap verifies that table behaves like a sorted Go map, and that a write to a fork affects neither the
// original nor another fork. The small key range often empties the table, and the large one needs inner nodes.
func TestTableIsAMap(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	type version struct {
		table table[int, int]
		twin  map[int]int
	}

	for _, keys := range []int{2, 400} {
		versions := []version{{twin: map[int]int{}}}
		for range 60 {
			from := versions[rng.IntN(len(versions))]
			v := version{tableFork(from.table), maps.Clone(from.twin)}
			for step := range rng.IntN(keys + 2) {
				if k := rng.IntN(keys); rng.IntN(2) == 0 {
					tablePut(&v.table, k, step)
					v.twin[k] = step
				} else {
					tableDelete(&v.table, k)
					delete(v.twin, k)
				}
			}

			versions = append(versions, v)
		}

		for _, v := range versions {
			wantTable(t, v.table, v.twin, rng.IntN(keys))
		}
	}
}

// wantTable compares a table with a map, both as a whole and around the key k.
func wantTable(t *testing.T, have table[int, int], want map[int]int, k int) {
	t.Helper()

	sorted := slices.Sorted(maps.Keys(want))
	var all, from []int
	tableAll(have, func(k, _ int) bool {
		all = append(all, k)
		return true
	})

	tableFrom(have, k, func(k, _ int) bool {
		from = append(from, k)
		return true
	})

	at, found := slices.BinarySearch(sorted, k)
	if !slices.Equal(all, sorted) || !slices.Equal(from, sorted[at:]) {
		t.Fatalf("the keys are %v, and %v from %d; want %v", all, from, k, sorted)
	}
	if v, ok := tableGet(have, k); v != want[k] || ok != found {
		t.Fatalf("key %d has %d, %v; want %d, %v", k, v, ok, want[k], found)
	}

	wantKey := 0
	wantValue := 0
	for _, key := range sorted {
		if v, _ := tableGet(have, key); v != want[key] {
			t.Fatalf("key %d has %d, want %d", key, v, want[key])
		}
		if key <= k {
			wantKey = key
			wantValue = want[key]
		}
	}

	if key, value := tableFloor(have, k); key != wantKey || value != wantValue {
		t.Fatalf("the floor of %d is %d, %d; want %d, %d", k, key, value, wantKey, wantValue)
	}
}
