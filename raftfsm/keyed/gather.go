package keyed

import "time"

// gather decides whether to delay a batch so that more sessions can join it. A log entry costs as much CPU time as
// dozens of calls. Without a delay, clients that call in a loop would split into two groups that take turns, and the
// node would write twice as many entries. A single client is never delayed.
type gather struct {
	active  int           // Number of sessions in the last batch, plus those that were waiting when it finished.
	at      time.Time     // When the last batch finished.
	commit  time.Duration // Moving average of the time that a batch takes.
	target  int           // Number of waiting sessions that ends the current delay; 0 if no batch is delayed.
	full    chan struct{} // Receives a value when the target is reached.
	missed  int           // Number of consecutive delays that attracted too few sessions.
	backoff int           // Number of upcoming batches that are not delayed, because of those misses.
}

const (
	// A batch is delayed for at most delayCommits times the duration of a commit, and never for more than maxDelay.
	delayCommits = 3
	maxDelay     = 2 * time.Millisecond
	// After useless delays, at most 1 << maxMissed batches in a row are sent without a delay.
	maxMissed = 7
)

// joined ends the delay if enough sessions are waiting.
func (g *gather) joined(waiting int) {
	if g.target > 0 && waiting >= g.target {
		g.target = 0
		g.full <- struct{}{}
	}
}

// finished records the end of a batch that was taken at the given time.
func (g *gather) finished(taken time.Time, active int) {
	g.active, g.at = active, time.Now()
	g.commit += (g.at.Sub(taken) - g.commit) / 8
}

// expected returns the number of sessions that the next batch should wait for. It allows for some sessions to have
// moved on to other work.
func (g *gather) expected() int {
	if g.backoff > 0 {
		g.backoff--
		return 0
	}
	if time.Since(g.at) > 2*maxDelay {
		return 0
	}
	return g.active * 7 / 8
}

// awaitOthers delays a batch if more sessions are likely to join it soon. The caller must hold q.mu, which is
// released during the delay.
func (q *Queue) awaitOthers() {
	g := &q.gather
	before, enough := len(q.waiting), g.expected()
	if before >= enough {
		return
	}
	full := make(chan struct{}, 1)
	g.target, g.full = enough, full
	timer := time.NewTimer(min(delayCommits*g.commit, maxDelay))
	q.mu.Unlock()
	select {
	case <-full:
		timer.Stop()
	case <-timer.C:
	}
	q.mu.Lock()
	if g.target = 0; 2*len(q.waiting) >= before+enough {
		g.missed = 0
		return
	}
	g.missed = min(g.missed+1, maxMissed)
	g.backoff = 1 << g.missed
}
