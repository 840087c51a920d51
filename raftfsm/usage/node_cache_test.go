package usage

import (
	"math"
	"testing"
	"time"

	"seqd/raftfsm/allocator"
)

// TestRefillsAreNotUse checks that the rates of an offline sequence count the values that sessions receive, and not the
// values that nodes cache.
func TestRefillsAreNotUse(t *testing.T) {
	table := begin(0)
	now := time.Now()
	table.date = func() time.Time { return now }

	count := func(allocated, cached int64) {
		table.Count(func() []allocator.Use {
			return []allocator.Use{{ID: id, Position: at(1e6), Allocated: allocated, Cached: cached}}
		})
	}

	count(1e6, 1e6)
	if u := one(t, table); u.Minute != 0 || u.Hour != 0 || u.Last != 0 {
		t.Errorf("an unused sequence: %+v", u)
	}

	for range 120 {
		now = now.Add(time.Second)
		count(0, -100)
	}

	if u := one(t, table); math.Abs(u.Minute-100) > 2 || u.Last != now.UnixMicro() {
		t.Errorf("100 values per second: %+v", u)
	}
}

// TestRepeatedCacheReports checks that the counts stay correct when a node keeps listing the same sequences.
func TestRepeatedCacheReports(t *testing.T) {
	table := begin(0)
	report := func(held uint64, want int64) {
		t.Helper()
		table.SetOwnCaches(7, []Skip{{ID: id, Count: held}})
		if u := one(t, table); u.Values != want || u.Estimated {
			t.Errorf("%d cached values: %+v", held, u)
		}
	}

	table.SetOwnCaches(7, []Skip{{ID: id, Count: 100}}) // The sequence has no row yet.
	draw(table, 100, 100, 0)
	report(100, 0)
	report(60, 40)
	report(100, 0)
	table.Begin("c", state(at(100)), false)
	report(100, 0)
}
