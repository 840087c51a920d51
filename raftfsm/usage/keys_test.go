package usage

import (
	"math"
	"testing"
	"time"

	"seqd/engine"
	"seqd/raftfsm/allocator"
)

// TestKeysDoNotPredictExhaustion checks that values from keys count toward the displayed rates only.
func TestKeysDoNotPredictExhaustion(t *testing.T) {
	table := begin(0)
	now := time.Unix(1e9, 0)
	table.date = func() time.Time { return now }

	for range 7200 {
		now = now.Add(time.Second)
		table.CountKeys([]engine.KeyCall{{ID: id}}, []engine.KeyResult{{Values: make([]int64, 10)}})
		table.Count(func() []allocator.Use { return nil })
	}

	u := table.List(0)[0]
	if u.Values != 72_000 || math.Abs(u.Minute-10) > 0.2 || math.Abs(u.Hour-10) > 0.2 || u.Day != 0 || u.Estimated {
		t.Errorf("statistics: %+v", u)
	}
	if rates := table.Rates("c", state(at(0)), now); rates != nil {
		t.Errorf("a restore would use the rates %+v", rates)
	}

	table.End()
	table.Begin("c", state(at(0)), true)
	if !table.List(0)[0].Estimated {
		t.Error("the count is exact after a change of leader")
	}
}

func TestRecentRatesExcludeKeys(t *testing.T) {
	table := begin(0)
	now := time.Unix(1e9, 0)
	table.date = func() time.Time { return now }

	useKeys := func(after time.Duration) {
		now = now.Add(after)
		table.CountKeys([]engine.KeyCall{{ID: id}}, []engine.KeyResult{{Values: make([]int64, 100)}})
		table.Count(func() []allocator.Use { return nil })
	}
	for i := range int64(120) {
		useKeys(time.Second)
		draw(table, 10, 10*(i+1), 0)
	}

	if rates := table.RecentRates(time.Minute); len(rates) != 1 || math.Abs(rates[0].PerSecond-10) > 0.2 {
		t.Errorf("got %v, want 10 per second", rates)
	}

	useKeys(time.Hour)
	recent := table.RecentRates(time.Minute)
	all := table.RecentRates(2 * time.Hour)
	if len(recent) != 0 || len(all) != 1 {
		t.Errorf("an hour after the last call without a key: %v within a minute, and %v within two hours", recent, all)
	}
}
