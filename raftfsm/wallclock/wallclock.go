// Package wallclock provides the time up to which a node advances time-ordered sequences.
//
// A sequence never moves backward, so a clock that is far ahead would damage it permanently. The node therefore
// compares its wall clock with those of the other voters. It asks them about once per second, and only while a
// time-ordered sequence is in use.
//
// Invariants:
//   - A quorum of the voters, counting this node, has confirmed that the time is at least Now minus MaxSkew. A
//     minority of clocks that are ahead therefore cannot advance a sequence.
//   - While a quorum confirms this node's clock, Now returns that clock. A minority of clocks that are behind
//     therefore has no effect.
//   - Until a quorum has answered once, Now reports that the time is unknown.
//   - A check confirms no later time than this node's own clock showed during that check. Otherwise a voter's
//     clock that was ahead could confirm this node's clock when it jumps ahead later, although the two were never
//     wrong together.
//
// A reading of another node's clock is stored as an offset from this node's monotonic clock. It therefore stays
// accurate as it ages, and setting this node's wall clock does not change it.
package wallclock

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"seqd/raftfsm/peer"
)

const (
	// MaxSkew is the amount by which this node's clock can be ahead of the other voters' clocks and still be used.
	MaxSkew = time.Second

	checkEvery = time.Second           // interval between checks while the clock is in use
	validFor   = 3 * time.Second       // age after which a check must be repeated before the clock is used again
	askTimeout = 2 * time.Second       // time after which the answer of a voter is ignored
	retryAfter = 50 * time.Millisecond // minimum interval between checks
)

// Voter reads the wall clock of another voter.
type Voter func(context.Context) (time.Time, error)

// Config holds the dependencies of a Clock.
type Config struct {
	Wall      func() time.Time
	Monotonic func() time.Duration
	// Voters returns the other voters of the cluster. If there are none, the node trusts its own clock.
	Voters func() []Voter
	Logger *slog.Logger
}

// Clock is the wall clock of a node, limited by the clocks of the other voters.
type Clock struct {
	config  Config
	last    atomic.Pointer[check] // nil until a quorum has answered
	wake    chan struct{}
	busy    chan struct{} // semaphore that allows one check at a time
	limited bool          // the server log says that the limit applies; guarded by busy
}

// check is the result of asking the voters.
type check struct {
	at    time.Duration // monotonic time at which the check ended
	alone bool          // this node is the only voter
	own   int64         // this node's wall clock minus its monotonic clock during the check, in milliseconds
	reading
}

// reading holds the bounds of another wall clock minus this node's monotonic clock, in milliseconds. The bounds
// differ by the round-trip time.
type reading struct{ low, high int64 }

// New returns a Clock. The time is unknown until Run or Await has checked it.
func New(c Config) *Clock {
	return &Clock{config: c, wake: make(chan struct{}, 1), busy: make(chan struct{}, 1)}
}

// Now returns the time in milliseconds since 1970. If this node's clock is too far ahead, Now returns the time of
// the other voters instead. The second result is false if the caller must wait for Run to finish a check.
func (c *Clock) Now() (millis int64, known bool) {
	millis = c.config.Wall().UnixMilli()
	now := c.config.Monotonic()
	last := c.last.Load()
	offset := millis - now.Milliseconds()
	if !last.covers(now, offset, checkEvery) {
		select {
		case c.wake <- struct{}{}:
		default:
		}
		if !last.covers(now, offset, validFor) {
			return 0, false
		}
	}

	if !last.alone && !last.confirms(offset) {
		millis = last.low + now.Milliseconds()
	}

	return millis, true
}

// covers reports whether the check is younger than maxAge, and this node's clock, which now has the given offset, has
// not jumped ahead since. k may be nil.
func (k *check) covers(now time.Duration, offset int64, maxAge time.Duration) bool {
	return k != nil && now-k.at < maxAge && (k.alone || offset <= k.own+MaxSkew.Milliseconds())
}

// Await is like Now, but if the time is unknown, it waits for one check or until ctx is done. It does not need Run.
// It uses ctx only on the calling goroutine, so the check continues after ctx is done.
func (c *Clock) Await(ctx context.Context) (millis int64, known bool) {
	millis, known = c.Now()
	if known || !c.acquire(ctx) {
		return millis, known
	}

	done := make(chan struct{})
	go func() {
		defer close(done)
		c.checkAndRelease(context.Background())
	}()

	select {
	case <-done:
	case <-ctx.Done():
	}

	return c.Now()
}

// acquire acquires the semaphore c.busy. It returns false if ctx is done first.
func (c *Clock) acquire(ctx context.Context) bool {
	select {
	case c.busy <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// checkAndRelease checks the clock unless the last check still covers it, and then releases c.busy.
func (c *Clock) checkAndRelease(ctx context.Context) {
	if !c.last.Load().covers(c.config.Monotonic(), c.offset(), checkEvery) {
		c.check(ctx)
	}
	<-c.busy
}

// confirms reports whether the reading allows a wall clock with the given offset to be used.
func (r reading) confirms(offset int64) bool { return offset <= r.high+MaxSkew.Milliseconds() }

// offset returns this node's wall clock minus its monotonic clock, in milliseconds.
func (c *Clock) offset() int64 {
	return c.config.Wall().UnixMilli() - c.config.Monotonic().Milliseconds()
}

// Run checks the clock whenever Now needs it, until ctx is done. It calls checked after each attempt. Calls of Run
// must not overlap.
func (c *Clock) Run(ctx context.Context, checked func()) {
	for {
		select {
		case <-c.wake:
		case <-ctx.Done():
			return
		}

		if c.acquire(ctx) {
			c.checkAndRelease(ctx)
		}

		checked()
		select {
		case <-time.After(retryAfter):
		case <-ctx.Done():
			return
		}
	}
}

// check asks the voters and stores the result. If too few of them answer, the previous reading remains in effect.
func (c *Clock) check(ctx context.Context) {
	next := &check{own: c.offset()}
	voters := c.config.Voters()
	if len(voters) == 0 {
		next.alone = true
		next.reading = reading{next.own, next.own}
	} else if r, ok := c.ask(ctx, voters); ok {
		next.reading = r
		c.report(r)
	} else if last := c.last.Load(); last != nil && ctx.Err() == nil {
		next.reading = last.reading
	} else {
		return
	}

	next.own = min(next.own, c.offset()) // The clock may have been set during the check.
	next.low = min(next.low, next.own)
	next.high = min(next.high, next.own)
	next.at = c.config.Monotonic()
	c.last.Store(next)
}

// ask returns the latest time that enough voters have reached to form a quorum with this node. It does not wait for
// further answers once this node's clock is confirmed.
func (c *Clock) ask(ctx context.Context, voters []Voter) (r reading, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	answers := make(chan *reading, len(voters))
	for _, v := range voters {
		go func() { answers <- c.read(ctx, v) }()
	}

	needed := peer.Quorum(len(voters)+1) - 1 // The list omits this node, which counts toward the quorum.
	var latestFirst []reading
	for range voters {
		answer := <-answers
		if answer == nil {
			continue
		}

		i := 0
		for i < len(latestFirst) && latestFirst[i].high > answer.high {
			i++
		}

		latestFirst = slices.Insert(latestFirst, i, *answer)
		if len(latestFirst) >= needed {
			r = latestFirst[needed-1]
			ok = true
			if r.confirms(c.offset()) {
				break
			}
		}
	}

	return r, ok
}

// read reads the clock of one voter. It returns nil if the voter does not answer in time. The monotonic clock
// decides that, because the process may have been paused.
func (c *Clock) read(ctx context.Context, v Voter) *reading {
	sent := c.config.Monotonic()
	wall, err := v(ctx)

	received := c.config.Monotonic()
	if err != nil || received-sent > askTimeout {
		return nil
	}

	return &reading{low: wall.UnixMilli() - received.Milliseconds(), high: wall.UnixMilli() - sent.Milliseconds()}
}

// report logs when the limit begins and ceases to apply.
func (c *Clock) report(r reading) {
	own := c.offset()
	switch limited := !r.confirms(own); {
	case limited == c.limited:
	case limited:
		c.limited = true
		c.config.Logger.Warn("this node's clock is ahead of the other voters: time-ordered sequences use the other voters' time instead",
			"ahead_seconds", float64(own-r.high)/1000, "remedy", "synchronize the clocks of all nodes")
	default:
		c.limited = false
		c.config.Logger.Info("this node's clock agrees with the other voters again")
	}
}
