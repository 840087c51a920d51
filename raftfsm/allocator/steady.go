package allocator

import (
	"sync/atomic"
	"time"
)

// Under light load, a sequence at first reserves exactly what PostgreSQL logs, so that a short session finds the
// same value after a crash. Every 33rd call then waits for the Raft log. Once the sequence is in steady use, it
// instead tops its reservation up to 32 values whenever half of them are used. A crash still skips at most 32, and
// log_cnt is unaffected.
//
// Use is steady once it has fallen into steadySlots different slots of time, and early refills begin with the next
// reservation. That takes two to four seconds at ten or more calls per second, and 34 calls at a lower rate. A few
// statements never suffice, whatever their size and spacing. The sequence stays steady until its position is set or the
// leader changes.
//
// With a sequence for each tenant, that could take hours, although the server as a whole is in steady use. Once a
// leader has made maxLight reservations without an early refill, all sequences therefore refill early. A refill follows
// a call, so nothing is reserved for a sequence that nobody has asked for.
const (
	activitySlot = 250 * time.Millisecond
	steadySlots  = 9
	maxLight     = 256
)

// activity counts the slots in which a sequence has been used. It fits into the padding of a Sequence.
type activity struct {
	slots  uint8
	latest uint8 // Number of the latest such slot, modulo 256. A collision only delays the count.
}

func (a activity) steady() bool { return a.slots >= steadySlots }

// note records a use at the given time.
func (a *activity) note(now time.Duration) {
	if slot := uint8(now / activitySlot); a.slots == 0 || slot != a.latest {
		a.slots++
		a.latest = slot
	}
}

// refillsEarly reports whether a lightly used sequence is refilled before its values run out. s.mu must be held.
func (s *Sequence) refillsEarly() bool { return s.activity.steady() || s.a.light.allEarly.Load() }

// lightUse detects that a leader's sequences together are in steady use.
type lightUse struct {
	allEarly atomic.Bool
	// reserved has the sequence of each reservation without an early refill. Only the flush goroutine uses it.
	reserved []*Sequence
}

// reset starts a new leadership.
func (l *lightUse) reset() {
	l.allEarly.Store(false)
	l.reserved = nil
}

// review makes all sequences refill early if there have been enough reservations. That includes the sequences of those
// reservations, which would otherwise all wait once more, at about the same time.
func (l *lightUse) review() {
	if len(l.reserved) < maxLight {
		return
	}

	l.allEarly.Store(true)
	for _, s := range l.reserved {
		s.mu.Lock()
		if s.left > 0 { // Otherwise a command such as setval may have reset the sequence.
			s.low = max(s.low, s.a.logVals/2)
		}
		s.mu.Unlock()
	}
	l.reserved = nil
}
