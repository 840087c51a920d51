package forward

import "time"

// gather decides how long a request is held back so that more sessions can join it. A leader's
// work grows with the number of requests, and hardly with the number of values. Without gather,
// sessions whose clients ask again at once would fall into two halves, and each would wait while
// the other is served.
//
// The sessions that a request is held back for have begun to wait before it departs, so this
// changes nothing about the order of values.
type gather struct {
	around  int           // sessions served by the last request, and those that waited when it ended
	at      time.Time     // when that was
	trip    time.Duration // how long a request takes, as a moving average
	enough  int           // a request departs when so many wait; 0: none is held back
	full    chan struct{} // gets a value when enough sessions wait
	missed  int           // how often in a row too few sessions came in time
	holding int           // how many of the next requests are not held back, because too few came before
	timer   *time.Timer
}

const (
	// A request is held back for at most gatherMax, nor longer than gatherTrips requests take.
	gatherMax   = 2 * time.Millisecond
	gatherMin   = 20 * time.Microsecond
	gatherTrips = 3
	// missedMax bounds the requests that are not held back after a miss, to 1 << missedMax.
	missedMax = 7
)

// joined notes that one more session waits, and how many there are now.
func (g *gather) joined(waiting int) {
	if g.enough > 0 && waiting >= g.enough {
		g.enough = 0
		g.full <- struct{}{}
	}
}

// landed notes that a request has ended, how long it took, and how many sessions are around.
func (g *gather) landed(now time.Time, took time.Duration, around int) {
	g.around, g.at = around, now
	g.trip += (took - g.trip) / 8
}

// expected returns how many sessions must wait before a request departs. That is most of those
// that were around a moment ago, since some do something else now.
func (g *gather) expected(now time.Time) int {
	if g.holding > 0 {
		g.holding--
		return 0
	}
	if now.Sub(g.at) > 2*gatherMax {
		return 0
	}
	return g.around * 3 / 4
}

// awaitOthers holds a request back if it is likely that other sessions are about to join. s.mu is
// held, and given up while it waits.
func (s *Sequence) awaitOthers() {
	g := &s.gather
	enough := g.expected(time.Now())
	if len(s.filling) >= enough || s.b.route.Load().self {
		return
	}
	wait := min(max(gatherTrips*g.trip, gatherMin), gatherMax)
	if g.timer == nil {
		g.timer, g.full = time.NewTimer(wait), make(chan struct{}, 1)
	} else {
		g.timer.Reset(wait)
	}
	g.enough = enough
	s.mu.Unlock()
	select {
	case <-g.full:
		g.timer.Stop()
	case <-g.timer.C:
	case <-s.b.ctx.Done():
	}
	s.mu.Lock()
	if g.enough == 0 {
		g.missed = 0
		select {
		case <-g.full: // the last one came just as the time was over
		default:
		}
		return
	}
	g.enough = 0
	if len(s.filling) >= enough/2 {
		return // enough came for it to be worth while
	}
	g.missed = min(g.missed+1, missedMax)
	g.holding = 1 << g.missed
}
