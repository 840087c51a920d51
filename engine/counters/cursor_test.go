package counters

import (
	"fmt"
	"iter"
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
