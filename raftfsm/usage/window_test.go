package usage

import (
	"math"
	"testing"
	"time"

	"seqd/engine"
)

// TestCurrentRate follows the rate on a leader, and on a follower whose clock is wrong.
func TestCurrentRate(t *testing.T) {
	now := time.Unix(1e9, 0)
	leader, follower := begin(0), New()
	leader.date = func() time.Time { return now }
	follower.date = func() time.Time { return now.Add(time.Hour) }

	for _, c := range []struct {
		name             string
		seconds          int
		plain, keyed     int64
		cutOff           bool
		leader, follower float64
	}{
		{name: "unused", seconds: 2},
		{name: "the first second", seconds: 1, plain: 500, leader: 500, follower: 500},
		{name: "steady", seconds: 100, plain: 500, leader: 500, follower: 500},
		{name: "slower", seconds: 10, plain: 20, leader: 20, follower: 20},
		{name: "with keys", seconds: 10, plain: 20, keyed: 80, leader: 100, follower: 100},
		{name: "idle", seconds: 11},
		{name: "busy again", seconds: 2, plain: 300, leader: 300, follower: 300},
		{name: "without contact", seconds: 30, plain: 300, cutOff: true, leader: 300},
		{name: "in contact again", seconds: 2, plain: 300, leader: 300, follower: 300},
	} {
		for range c.seconds {
			now = now.Add(time.Second)
			leader.CountKeys([]engine.KeyCall{{ID: id}}, []engine.KeyResult{{Values: make([]int64, c.keyed)}})
			draw(leader, c.plain, 1, 7)
			if !c.cutOff {
				copied(t, leader, follower)
			}
		}

		for table, want := range map[*Table]float64{leader: c.leader, follower: c.follower} {
			if u, _ := table.Get(id); math.Abs(u.Current-want) > want/50 {
				t.Errorf("%s, leader=%t: %v per second, want %v", c.name, table == leader, u.Current, want)
			}
		}
	}
}

// TestRateWithCache simulates a session that calls nextval 50 times a second, and fetches a cache at a time.
func TestRateWithCache(t *testing.T) {
	for _, cache := range []int{10, 100, 1000, 20_000} {
		now := time.Unix(1e9, 0)
		table := begin(0)
		table.date = func() time.Time { return now }
		seq := &engine.Sequence{}
		seq.Params.Cache = int64(cache)

		fetched := 0
		for second := range 3 * 3600 {
			now = now.Add(time.Second)
			if missing := 50*second + 1 - fetched; missing > 0 {
				n := (missing + cache - 1) / cache * cache
				fetched += n
				draw(table, int64(n), 1, 7)
			}

			u, _ := table.Get(id)
			rate := u.RecentRate(seq, now.UnixMicro())
			if rate > 70 || (rate < 35 && second >= 10 && fetched > cache) {
				t.Fatalf("CACHE %d: %v per second after %d s", cache, rate, second)
			}
		}

		now = now.Add(10 * time.Hour)
		if u, _ := table.Get(id); u.RecentRate(seq, now.UnixMicro()) > 0.1 {
			t.Errorf("CACHE %d: the idle sequence has the rate %v", cache, u.RecentRate(seq, now.UnixMicro()))
		}
	}
}
