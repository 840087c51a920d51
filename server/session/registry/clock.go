package registry

import (
	"sync/atomic"
	"time"
)

// coarseClock is the clock of pg_stat_activity. Reading the real clock twice per statement would add about 10% to a
// fast statement's time, so under load a timer reads it instead. Otherwise no timer runs, because it would cost more.
type coarseClock struct {
	micros atomic.Int64 // The time of the last tick, in Unix microseconds; 0 while no timer runs.
	reads  atomic.Int64 // Number of reads of the real clock.
	marked atomic.Int64 // The time at which reads was last a multiple of busyReads.
}

const (
	clockInterval = 5 * time.Millisecond
	// The timer starts after busyReads reads within busySpan, and stops after coarseTicks ticks. Continued load then
	// starts it again.
	busyReads   = 256
	busySpan    = 10 * time.Millisecond
	coarseTicks = 100
)

func (c *coarseClock) now() int64 {
	if micros := c.micros.Load(); micros != 0 {
		return micros
	}
	return c.read()
}

func (c *coarseClock) read() int64 {
	now := time.Now().UnixMicro()
	if c.reads.Add(1)%busyReads == 0 && now-c.marked.Swap(now) <= busySpan.Microseconds() &&
		c.micros.CompareAndSwap(0, now) {
		go c.tick()
	}
	return now
}

func (c *coarseClock) tick() {
	defer c.micros.Store(0)
	for range coarseTicks {
		time.Sleep(clockInterval)
		c.micros.Store(time.Now().UnixMicro())
	}
}
