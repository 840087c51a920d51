package counters

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
)

// An import in any order reads the stored requests only once, even while the key is in use.
func TestImportReadsRequestsOnce(t *testing.T) {
	s := &Set{}
	reads := 0
	s.Load(rules, "k", 1<<20)

	for batch := range slices.Chunk(rand.New(rand.NewPCG(1, 1)).Perm(20000), 100) {
		var list []Request
		for _, i := range batch {
			list = append(list, Request{"k", fmt.Sprint(i), int64(i * 7)})
		}

		if slices.ContainsFunc(list, func(q Request) bool { return s.MayHaveValue(true, q) }) {
			reads += s.RequestsNear("k")
		}
		if q, _, found := s.SharedValue(true, slices.Values(list)); found {
			t.Fatalf("%+v is reported as a duplicate", q)
		}

		for _, q := range list {
			s.LoadRequest(rules, q)
		}

		_, _ = s.AllocateOnce(rules, "k", fmt.Sprint("live", batch[0]))
		s = s.Fork()
	}

	if reads == 0 || reads > 4*leafMax {
		t.Errorf("the import has read %d stored requests", reads)
	}
}

// TestIndexChangesNoResult compares SharedValue with a search of all requests, between random changes.
func TestIndexChangesNoResult(t *testing.T) {
	for seed := range testskip.Seeds(t, testskip.Count(t, 2, 10)) {
		rng := rand.New(rand.NewPCG(seed, 2))
		s := &Set{}
		indexed := 0
		copies := []*Set{{}}
		for i := range 2500 {
			q := Request{fmt.Sprint(rng.IntN(2)), fmt.Sprint(i), rng.Int64N(3000) - 1000}
			switch x := rng.IntN(1500); {
			case x < 1:
				s.Delete(q.Key)

			case x < 2:
				s.Tick(1)

			case x < 4:
				s = copies[len(copies)-1].Snapshot()

			case x < 40:
				copies = append(copies, s.Snapshot())

			case x < 50:
				s.DeleteRequest(q.Key, fmt.Sprint(rng.IntN(i+1)))

			case x < 300:
				q.Value, _ = s.AllocateOnce(rules, q.Key, q.ID)
				q.ID += " again"
				fallthrough

			default:
				want := slices.ContainsFunc(slices.Collect(each(s.RequestCursorOf(q.Key))), func(o Request) bool {
					return o.Value == q.Value
				})
				if s.isIndexed(q.Key) {
					indexed++
				}

				if _, _, found := s.SharedValue(true, slices.Values([]Request{q})); found != want {
					t.Fatalf("seed %d, step %d: found a request like %+v: %t", seed, i, q, found)
				} else if !found {
					s.LoadRequest(rules, q)
				}
			}
		}

		if indexed == 0 {
			t.Errorf("seed %d: the index was never used", seed)
		}
	}
}

// Replicas differ in what they have indexed. Even the request that an error names must be the same on all of them.
func TestIndexChangesNoError(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 3))
	indexed := &Set{}
	for _, key := range []string{"a", "b"} {
		for i := range int64(200) {
			indexed.LoadRequest(rules, Request{key, fmt.Sprint(i), 2 * i})
		}
		indexed.SharedValue(true, slices.Values([]Request{{key, "new", 1}}))
	}

	for range 500 {
		plain := indexed.Snapshot()
		ascending := rng.IntN(2) == 0
		loaded := []Request{}
		plain.DropIndex()
		for i := range 4 {
			loaded = append(loaded, Request{string(rune('a' + rng.IntN(2))), fmt.Sprint("new", i), rng.Int64N(800)})
		}

		got := fmt.Sprint(indexed.SharedValue(ascending, slices.Values(loaded)))
		want := fmt.Sprint(plain.SharedValue(ascending, slices.Values(loaded)))
		if got != want || !indexed.HasIndex() {
			t.Fatalf("%v: got %s with the index, and %s without", loaded, got, want)
		}
	}
}
