// Package logthrottle keeps events that happen again and again from filling a log.
package logthrottle

import (
	"cmp"
	"sync"
	"time"
)

// repeatsMax is how many kinds are told in Every at most.
const repeatsMax = 100

// Repeats decides when to report events that happen again and again. The first event of a kind is
// reported at once, and then how many there were, at most once in Every. The zero value is ready for
// use.
type Repeats[Kind comparable] struct {
	Every  time.Duration // 0: a minute
	mu     sync.Mutex
	latest map[Kind]*repeat
}

type repeat struct {
	told time.Time
	more int // how many were not told since then
}

// Due notes an event of kind x. It returns how many events of that kind are to be reported now,
// this one included; 0: none, they are reported later.
func (r *Repeats[Kind]) Due(x Kind, now time.Time) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	repeatEvery := cmp.Or(r.Every, time.Minute)
	t := r.latest[x]
	switch {
	case t != nil && now.Sub(t.told) < repeatEvery:
		t.more++
		return 0
	case t == nil && len(r.latest) >= repeatsMax:
		for old, t := range r.latest {
			if now.Sub(t.told) >= repeatEvery {
				delete(r.latest, old)
			}
		}
		if len(r.latest) >= repeatsMax {
			return 0
		}
	}
	if r.latest == nil {
		r.latest = map[Kind]*repeat{}
	}
	times := 1
	if t != nil {
		times += t.more
	}
	r.latest[x] = &repeat{told: now}
	return times
}
