package counters

import (
	"fmt"
	"maps"
	"testing"

	"seqd/engine/sequence"
)

func TestCursorsMatchIterators(t *testing.T) {
	s, rules := &Set{}, Rules{Params: sequence.Params{Start: 1, Increment: 1, Min: 1, Max: 1 << 40, Cache: 1}, Room: 1 << 30}
	for i := range 2000 {
		if _, err := s.AllocateOnce(rules, fmt.Sprint(i%2*i), fmt.Sprint("request ", i)); err != nil {
			t.Fatal(err)
		}
		if i == 1000 {
			s.Tick(1) // Both generations have requests.
		}
	}
	s.Resume(rules.Params, 7) // The cursor must apply the pending skip.
	compare := func(c *Cursor, all func(yield func(Request) bool), count int) {
		t.Helper()
		want, got := map[Request]int{}, map[Request]int{}
		for q := range all {
			want[q]++
		}
		for q, ok := c.Next(); ok; q, ok = c.Next() {
			got[q]++
		}
		if len(got) != count || !maps.Equal(got, want) {
			t.Errorf("the cursor returned %d entries that differ from the expected %d", len(got), count)
		}
	}
	compare(s.KeyCursor(), func(yield func(Request) bool) {
		s.All(func(key string, last int64) bool { return yield(Request{Key: key, Value: last}) })
	}, 1001)
	compare(s.RequestCursor(), s.AllRequests, 2000)
	for key, count := range map[string]int{"0": 1000, "1": 1, "2": 0} {
		compare(s.RequestCursorOf(key), s.RequestsOf(key), count)
	}
}
