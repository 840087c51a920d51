package logsink

import (
	"cmp"
	"sync"
	"time"
)

// maxKinds is the maximum number of distinct event kinds reported in one interval.
const maxKinds = 100

// Throttle decides when to log a repeated event. The first event of each kind is reported immediately. After that,
// a kind is reported at most once per interval, with the number of events since its last report. The zero value is
// ready to use.
type Throttle[Kind comparable] struct {
	Every  time.Duration // minimum time between reports of one kind; 0 means one minute
	mu     sync.Mutex
	latest map[Kind]*repeat
}

type repeat struct {
	reported   time.Time
	suppressed int // number of events suppressed since the last report
}

// Due records an event of kind x. If the event should be logged now, Due returns the number of events of that kind
// since the last report, including this one. Otherwise it returns 0.
func (r *Throttle[Kind]) Due(x Kind, now time.Time) int {
	r.mu.Lock()
	defer r.mu.Unlock()

	repeatEvery := cmp.Or(r.Every, time.Minute)
	t := r.latest[x]
	switch {
	case t != nil && now.Sub(t.reported) < repeatEvery:
		t.suppressed++
		return 0
	case t == nil && len(r.latest) >= maxKinds:
		for old, t := range r.latest {
			if now.Sub(t.reported) >= repeatEvery {
				delete(r.latest, old)
			}
		}
		if len(r.latest) >= maxKinds {
			return 0
		}
	}

	if r.latest == nil {
		r.latest = map[Kind]*repeat{}
	}

	times := 1
	if t != nil {
		times += t.suppressed
	}

	r.latest[x] = &repeat{reported: now}
	return times
}
