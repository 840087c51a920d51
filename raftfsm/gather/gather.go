// Package gather fills the batches of a sender that has one batch in flight at a time, such as a Raft log entry or a
// request to the leader.
//
// A batch costs as much CPU time as dozens of requests. If the sender always sent the next batch at once, clients
// that call in a loop would split into two groups that take turns, and there would be twice as many batches. After
// each batch, the sender therefore pauses until most of the clients that it has just served are waiting again.
//
// # Invariants
//
//   - A pause only delays a batch. Every request in a batch still begins before the batch is sent.
//   - The sender waits for fewer requests than were recently waiting at the same time. A client has one request at
//     a time, so a single client is never delayed, and neither are two.
//   - A pause lasts for at most maxPause. Pauses that attract too few requests become exponentially rarer.
package gather

import (
	"sync"
	"time"
)

const (
	// A pause lasts for at most pauseBatches times the duration of a batch, clamped to the range from minPause to
	// maxPause.
	pauseBatches = 3
	minPause     = 20 * time.Microsecond
	maxPause     = 2 * time.Millisecond
	// After useless pauses, at most 1 << maxMissed batches in a row are sent without a pause.
	maxMissed = 7
)

// Group counts the requests that are waiting for one sender. The zero value is ready to use.
type Group struct {
	mu      sync.Mutex
	waiting int           // Number of requests that have joined and not left.
	peak    int           // Largest value of waiting since the last pause.
	target  int           // Number of waiting requests that ends the current pause; 0 if there is no pause.
	full    chan struct{} // Receives a value when the target is reached.

	// Only the sender uses these fields.
	latency time.Duration // Moving average of the duration of a batch.
	missed  int           // Number of consecutive pauses that attracted too few requests.
	backoff int           // Number of upcoming pauses to skip because of those misses.
	timer   *time.Timer
}

// Join records that a request has started to wait. The sender must already be able to find the request.
func (g *Group) Join() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting++
	g.peak = max(g.peak, g.waiting)
	if g.target > 0 && g.waiting >= g.target {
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
	g.latency += (took - g.latency) / 8
	g.mu.Lock()
	defer g.mu.Unlock()
	before, enough := g.waiting, g.peak*7/8 // Some clients will have moved on to other work.
	switch {
	case g.backoff > 0:
		g.backoff--
	case enough > 1 && before < enough:
		if g.await(enough); 2*g.waiting >= before+enough {
			g.missed = 0
			break
		}
		g.missed = min(g.missed+1, maxMissed)
		g.backoff = 1 << g.missed
	}
	g.peak = g.waiting
}

// await blocks until the given number of requests are waiting, or until the pause has lasted too long. The caller must
// hold g.mu, which is released in the meantime.
func (g *Group) await(target int) {
	limit := min(max(pauseBatches*g.latency, minPause), maxPause)
	if g.timer == nil {
		g.timer, g.full = time.NewTimer(limit), make(chan struct{}, 1)
	} else {
		g.timer.Reset(limit)
	}
	g.target = target
	g.mu.Unlock()
	select {
	case <-g.full:
		g.timer.Stop()
	case <-g.timer.C:
	}
	g.mu.Lock()
	if g.target = 0; len(g.full) > 0 { // The target was reached just as the timer fired.
		<-g.full
	}
}
