package gather

import (
	"sync"
	"time"
)

const (
	// The first request that joins after pauseBatches times the duration of a batch ends the pause. Without such a
	// request, the pause ends after maxPause.
	pauseBatches = 3
	maxPause     = 2 * time.Millisecond
	// A pause is useful if it attracts half of the missing requests, and they arrive at least burstFactor times as fast
	// as requests did during the last batch. Independent clients also fill any pause, but only at their usual rate.
	burstFactor = 3
	// If batches take less than slowBatch, a pause is also useful if it attracts worthwhile requests at any rate. The
	// CPU then limits how fast a large crowd of clients returns, and fewer batches leave it more time.
	slowBatch  = 700 * time.Microsecond
	worthwhile = 8
	// After useless pauses, at most 1 << maxMissed batches in a row are sent without a pause.
	maxMissed = 8
)

// Group counts the requests that are waiting for one sender, and decides how long the sender pauses between batches.
// Every Queue has one. The zero value is ready to use.
//
// A batch costs as much CPU time as dozens of requests. If the sender always sent the next batch at once, clients
// that call in a loop would split into two groups that take turns, and there would be twice as many batches. After
// each batch, the sender therefore pauses until most of the clients that it has just served are waiting again.
//
// Invariants:
//   - A pause only delays a batch. Every request in a batch still begins before the batch is sent.
//   - The sender waits for fewer requests than were recently waiting at the same time. A client has one request at
//     a time, so a single client is never delayed, and neither are two.
//   - A pause lasts for at most maxPause. Useless pauses become exponentially rarer.
type Group struct {
	mu      sync.Mutex
	waiting int           // Number of requests that have joined and not left.
	peak    int           // Largest value of waiting since the last pause.
	target  int           // Number of waiting requests that ends the current pause; 0 if there is no pause.
	began   time.Time     // Start of the current pause.
	full    chan struct{} // Receives a value when the pause ends.
	// The timer is not stopped or moved for each pause, because setting a timer wakes the thread that waits for timers.
	timer *time.Timer
	armed bool // The timer is running.

	latency time.Duration // Moving average of the duration of a batch.
	missed  int           // Rises with each useless pause, and falls with each useful one.
	backoff int           // Number of upcoming pauses to skip because of those misses.
}

// Join records that a request has started to wait. The sender must already be able to find the request.
func (g *Group) Join() {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.waiting++
	g.peak = max(g.peak, g.waiting)
	if g.target > 0 && (g.waiting >= g.target || time.Since(g.began) > pauseBatches*g.latency) {
		g.target = 0
		g.full <- struct{}{}
	}
}

// Leave records that a request has finished or was withdrawn. Call it before the client can send another request.
func (g *Group) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting--
}

// Pause blocks until the next batch is worth sending. The sender calls it after it has delivered the results of a
// batch, and passes the time that the batch took.
func (g *Group) Pause(took time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.latency += (took - g.latency) / 8
	before, enough := g.waiting, g.peak*7/8 // Some clients will have moved on to other work.
	switch {
	case g.backoff > 0:
		g.backoff--
	case enough > 1 && before < enough:
		g.await(enough)
		if g.wasUseful(before, enough) {
			g.missed = max(g.missed-1, 0)
			break
		}
		g.missed = min(g.missed+1, maxMissed)
		g.backoff = 1 << g.missed
	}

	g.peak = g.waiting
}

// wasUseful judges the pause that has just ended. The arguments are the numbers of requests that were waiting at its
// start, and that it waited for.
func (g *Group) wasUseful(before, enough int) bool {
	arrived := g.waiting - before
	burst := time.Duration(arrived)*g.latency >= burstFactor*time.Duration(before+1)*time.Since(g.began)
	return (burst && 2*arrived >= enough-before) || (arrived >= worthwhile && g.latency < slowBatch)
}

// await blocks until the given number of requests are waiting, or until the pause has lasted too long. The caller must
// hold g.mu, which is released in the meantime.
func (g *Group) await(target int) {
	if g.timer == nil {
		g.timer = time.AfterFunc(maxPause, g.expire)
		g.full = make(chan struct{}, 1)
	} else if !g.armed {
		g.timer.Reset(maxPause)
	}

	g.target = target
	g.began = time.Now()
	g.armed = true
	g.mu.Unlock()

	<-g.full

	g.mu.Lock()
}

// expire runs when the timer fires. It ends a pause that has lasted for maxPause.
func (g *Group) expire() {
	g.mu.Lock()
	defer g.mu.Unlock()

	left := maxPause - time.Since(g.began)
	g.armed = g.target > 0 && left > 0
	switch {
	case g.armed:
		g.timer.Reset(left)
	case g.target > 0:
		g.target = 0
		g.full <- struct{}{}
	}
}
