package usage

import (
	"testing"
	"time"
)

func TestRatesForRecovery(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		name          string
		count         int           // number of allocations
		values        int64         // values per allocation
		every, idle   time.Duration // time between allocations, and after the last one
		perDay, burst float64
	}{
		{"steady", 72 * 360, 100, 10 * time.Second, 5 * time.Second, 864_000, 820_000},
		{"new", 20, 10, time.Second, time.Second, 864_000, 200},
		{"nightly job, just before the next run", 10, 1e6, day, day - time.Minute, 582_000, 1_582_000},
		{"monthly job", 3, 1e6, 30 * day, 29 * day, 1, 1e6},
	} {
		table := begin(0)
		now := time.Unix(1e9, 0)
		last := int64(0)
		table.date = func() time.Time { return now }
		for range c.count {
			now = now.Add(c.every)
			last += c.values
			draw(table, c.values, last, 0)
		}

		rates := table.Rates("c", state(at(last)), now.Add(c.idle))
		near := func(got uint64, want float64) bool { return float64(got) > 0.9*want && float64(got) < 1.1*want }
		if len(rates) != 1 || !near(rates[0].PerDay, c.perDay) || !near(rates[0].Burst, c.burst) {
			t.Fatalf("%s: %+v, want %v per day and a burst of %v", c.name, rates, c.perDay, c.burst)
		}
		if ahead := table.Rates("c", state(at(last+5000)), now); ahead[0].Burst != rates[0].Burst+5000 {
			t.Errorf("%s: reserved values that are not counted yet are missing: %+v", c.name, ahead)
		}
		if other := table.Rates("other", state(at(last)), now); other != nil {
			t.Errorf("%s: rates of another cluster: %+v", c.name, other)
		}
	}
}
