package wallclock

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// down is the skew of a voter that does not answer.
const down = time.Duration(-1)

// cluster is a Clock whose own clock and whose voters have adjustable errors.
type cluster struct {
	*Clock
	skews   []atomic.Int64 // the first element is that of the node itself
	asked   atomic.Int64
	checked chan struct{}
	log     bytes.Buffer
}

func newCluster(skews ...time.Duration) *cluster {
	c := &cluster{skews: make([]atomic.Int64, len(skews)), checked: make(chan struct{}, 1)}
	c.set(skews...)
	wall := func(i int) time.Time { return time.Now().Add(time.Duration(c.skews[i].Load())) }
	var voters []Voter
	for i := 1; i < len(skews); i++ {
		voters = append(voters, func(ctx context.Context) (time.Time, error) {
			c.asked.Add(1)
			if c.skews[i].Load() == int64(down) {
				<-ctx.Done()
			}
			return wall(i), ctx.Err()
		})
	}

	begun := time.Now()
	c.Clock = New(Config{
		Wall:      func() time.Time { return wall(0) },
		Monotonic: func() time.Duration { return time.Since(begun) },
		Voters:    func() []Voter { return voters },
		Logger:    slog.New(slog.NewTextHandler(&c.log, nil)),
	})
	return c
}

func start(t *testing.T, skews ...time.Duration) *cluster {
	c := newCluster(skews...)
	go c.Run(t.Context(), func() { c.checked <- struct{}{} })
	return c
}

func (c *cluster) set(skews ...time.Duration) {
	for i, skew := range skews {
		c.skews[i].Store(int64(skew))
	}
}

// want checks the error of the clock. If the time is unknown, it first waits for one check.
func (c *cluster) want(t *testing.T, skew time.Duration) {
	t.Helper()

	millis, known := c.Now()
	if !known {
		<-c.checked
		millis, known = c.Now()
	}
	if got := time.Until(time.UnixMilli(millis)); known != (skew != down) || (known && got != skew) {
		t.Errorf("the clock is wrong by %v (known: %v), want %v", got, known, skew)
	}
}

func TestQuorumDecides(t *testing.T) {
	const h = time.Hour
	for name, c := range map[string]struct {
		skews []time.Duration
		want  time.Duration
	}{
		"single node":              {[]time.Duration{h}, h},
		"small skew":               {[]time.Duration{MaxSkew, 0, 0}, MaxSkew},
		"leader ahead":             {[]time.Duration{h, 0, 0}, 0},
		"leader behind":            {[]time.Duration{-h, 0, 0}, -h},
		"follower ahead":           {[]time.Duration{0, h, 0}, 0},
		"follower behind":          {[]time.Duration{0, -h, 0}, 0},
		"follower down":            {[]time.Duration{0, down, 0}, 0},
		"leader ahead, one down":   {[]time.Duration{h, down, 0}, 0},
		"leader ahead, one behind": {[]time.Duration{h, -h, 0}, 0},
		"two of five ahead":        {[]time.Duration{h, h, 0, 0, 0}, 0},
		"two of five behind":       {[]time.Duration{0, -h, -h, 0, 0}, 0},
		"no answer":                {[]time.Duration{0, down, down}, down},
		"no quorum of five":        {[]time.Duration{h, h, down, down, down}, down},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { start(t, c.skews...).want(t, c.want) })
			synctest.Test(t, func(t *testing.T) { // A follower does not call Run.
				millis, known := newCluster(c.skews...).Await(t.Context())
				if got := time.Until(time.UnixMilli(millis)); known != (c.want != down) || (known && got != c.want) {
					t.Errorf("Await is wrong by %v (known: %v), want %v", got, known, c.want)
				}
			})
		})
	}
}

func TestReadingsAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 0, 0, 0)
		c.want(t, 0)
		c.set(time.Hour) // The limit applies at once, although the last check is recent.
		c.want(t, 0)

		synctest.Wait()
		asked := c.asked.Load()
		time.Sleep(time.Hour)

		if c.asked.Load() != asked {
			t.Error("the voters were asked although the clock was not used")
		}

		c.set(time.Hour, down, down)
		c.want(t, 0) // The old reading has advanced with the monotonic clock.

		for _, voters := range []time.Duration{0, 0, time.Hour} {
			time.Sleep(time.Minute)
			c.set(time.Hour, voters, voters)
			c.want(t, voters)
		}

		if log := c.log.String(); strings.Count(log, "is ahead") != 1 || strings.Count(log, "agrees") != 1 {
			t.Errorf("server log:\n%s", log)
		}
	})
}

// TestWrongClockMoves checks that a voter's clock that was ahead does not confirm this node's clock when the error
// moves to this node.
func TestWrongClockMoves(t *testing.T) {
	const h = time.Hour
	for name, x := range map[string]struct {
		before, after []time.Duration
	}{
		"same error":           {[]time.Duration{0, h, down}, []time.Duration{h, 0, 0}},
		"larger error":         {[]time.Duration{0, h, down}, []time.Duration{2 * h, 0, 0}},
		"no answer afterward":  {[]time.Duration{0, h, down}, []time.Duration{h, down, down}},
		"a slow clock is set":  {[]time.Duration{-h, 0, 0}, []time.Duration{0, 0, 0}},
		"five nodes, two move": {[]time.Duration{0, h, h, down, down}, []time.Duration{h, 0, 0, 0, h}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := start(t, x.before...)
				c.want(t, x.before[0])
				time.Sleep(checkEvery / 2)
				c.set(x.after...)
				c.want(t, 0)
			})
		})
	}
}

func TestAwaitCanBeCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(0, down, down)
		begun := time.Now()
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			if _, known := c.Await(ctx); known {
				t.Error("the time is known without a quorum")
			}
			cancel()
		}

		if took, asked := time.Since(begun), c.asked.Load(); took != 3*time.Millisecond || asked != 2 {
			t.Errorf("three calls took %v and sent %d requests, want 3ms and 2", took, asked)
		}

		time.Sleep(askTimeout)
	})
}
