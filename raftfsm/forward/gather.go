package forward

import "time"

// gather decides how long to delay a batched request for values so that more sessions can join it. Large batches
// help, because the leader's load depends mostly on the number of requests, not on their size. Without a delay,
// clients that call nextval in a loop would settle into two groups that take turns. Each batch would then serve
// only half of the clients.
//
// The delay does not affect the order of values, because every call in a batch still begins before the batch is
// sent.
type gather struct {
	// Estimated number of sessions that are using the sequence. It counts the sessions in the last batch and the
	// sessions that were already queued for the next batch.
	active  int
	at      time.Time     // Time at which the last batch finished.
	rtt     time.Duration // Moving average of a batch's round-trip time.
	target  int           // The delayed batch is sent as soon as this many sessions are waiting; 0 if no batch is delayed.
	full    chan struct{} // Signaled when enough sessions are waiting to end the delay.
	missed  int           // Number of times in a row that delaying a batch did not attract enough sessions.
	backoff int           // Number of upcoming batches to send immediately, because recent delays attracted too few sessions.
	timer   *time.Timer
}

const (
	// A batch is delayed for at most gatherTrips times the round-trip time to the leader. That limit is clamped to
	// the range from gatherMin to gatherMax.
	gatherMax   = 2 * time.Millisecond
	gatherMin   = 20 * time.Microsecond
	gatherTrips = 3
	// missedMax caps an exponential backoff. When delaying a batch attracts too few sessions, the following batches
	// are sent without a delay. There are at most 1 << missedMax such batches in a row.
	missedMax = 7
)

// joined is called when a session starts waiting for values. If enough sessions are now waiting, it lets the
// delayed batch be sent.
func (g *gather) joined(waiting int) {
	if g.target > 0 && waiting >= g.target {
		g.target = 0
		g.full <- struct{}{}
	}
}

// finished records the round-trip time of a completed batch and the number of active sessions.
func (g *gather) finished(now time.Time, took time.Duration, active int) {
	g.active, g.at = active, now
	g.rtt += (took - g.rtt) / 8
}

// expected returns how many sessions the next batch should wait for. This is three quarters of the recently active
// sessions, since some will have moved on to other work.
func (g *gather) expected(now time.Time) int {
	if g.backoff > 0 {
		g.backoff--
		return 0
	}
	if now.Sub(g.at) > 2*gatherMax {
		return 0
	}
	return g.active * 3 / 4
}

// awaitOthers delays a batch if more sessions are likely to join it soon. s.mu must be held, and is released during
// the delay.
func (s *Sequence) awaitOthers() {
	g := &s.gather
	enough := g.expected(time.Now())
	if len(s.pending) >= enough || s.b.route.Load().self {
		return
	}
	wait := min(max(gatherTrips*g.rtt, gatherMin), gatherMax)
	if g.timer == nil {
		g.timer, g.full = time.NewTimer(wait), make(chan struct{}, 1)
	} else {
		g.timer.Reset(wait)
	}
	g.target = enough
	s.mu.Unlock()
	select {
	case <-g.full:
		g.timer.Stop()
	case <-g.timer.C:
	case <-s.b.ctx.Done():
	}
	s.mu.Lock()
	if g.target == 0 {
		g.missed = 0
		select {
		case <-g.full: // Drain the signal if it raced with the timer.
		default:
		}
		return
	}
	g.target = 0
	if len(s.pending) >= enough/2 {
		return // Enough sessions arrived to make the delay worthwhile.
	}
	g.missed = min(g.missed+1, missedMax)
	g.backoff = 1 << g.missed
}
