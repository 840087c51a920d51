package counters

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"testing"

	"seqd/engine/sequence"
)

// each yields the remaining entries of a cursor.
func each(c *Cursor) iter.Seq[Request] {
	return func(yield func(Request) bool) {
		for q, ok := c.Next(); ok && yield(q); {
			q, ok = c.Next()
		}
	}
}

func TestCursorsMatchLookups(t *testing.T) {
	s := &Set{}
	rules := Rules{Params: sequence.Params{Start: 1, Increment: 1, Min: 1, Max: 1 << 40, Cache: 1}, Room: 1 << 30}
	for i := range 2000 {
		if _, err := s.AllocateOnce(rules, fmt.Sprint(i%2*i), fmt.Sprint("request ", i)); err != nil {
			t.Fatal(err)
		}
		if i == 1000 {
			s.Tick(1) // Both generations have requests.
		}
	}

	s.Resume(rules.Params, 7) // The cursor must apply the pending skip.

	compare := func(c *Cursor, count int) {
		t.Helper()

		seen := map[Request]bool{}
		for q := range each(c) {
			v, ok := s.Request(q.Key, q.ID)
			if q.ID == "" {
				v, ok = s.Get(q.Key)
			}
			if !ok || v != q.Value || seen[q] {
				t.Fatalf("unexpected entry %+v", q)
			}
			seen[q] = true
		}

		if len(seen) != count {
			t.Errorf("the cursor returned %d entries, want %d", len(seen), count)
		}
	}

	compare(s.KeyCursor(), 1001)
	compare(s.RequestCursor(), 2000)
	for key, count := range map[string]int{"0": 1000, "1": 1, "2": 0} {
		compare(s.RequestCursorOf(key), count)
	}
}

// TestScanKeys scans a set that grows or shrinks meanwhile. The keys that stay have the values 6 to n+5, because
// of a skip.
func TestScanKeys(t *testing.T) {
	const n, others = 3 * scanPart, 20 * scanPart

	for _, growing := range []bool{true, false} {
		rng := rand.New(rand.NewPCG(1, 1))
		s := &Set{}
		for v := range int64(n) {
			s.Load(rules, randomUUID(rng), v+1)
		}

		new(Skipper).Skip(s, ascending, 5)

		changed := 0
		change := func(count int, add bool) {
			for ; count > 0; count-- {
				if add {
					s.Load(rules, key(changed%others), 2*n)
				} else {
					s.Delete(key(changed % others))
				}
				changed++
			}
		}

		if !growing {
			change(others, true)
		}

		seen := map[int64]bool{}
		for position, done := uint64(0), false; !done; done = position == 0 {
			visited := 0
			owner := s.owner
			position = s.ScanKeys(position, func(last int64) {
				seen[last] = true
				visited++
			})
			if visited > scanPart || s.owner != owner {
				t.Fatalf("a call read %d keys; it shared the set's nodes: %v", visited, s.owner != owner)
			}

			change(others/8, growing)
		}

		for v := range int64(n) {
			if !seen[v+6] {
				t.Fatalf("growing: %v; the scan missed the value %d", growing, v+6)
			}
		}
	}
}
