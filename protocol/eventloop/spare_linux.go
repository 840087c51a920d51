package eventloop

import (
	"sync/atomic"
)

// On a node that does not lead its cluster every request waits, and so passes the loop on. A new goroutine each
// time would have to grow its stack, for a seventh of the node's processor time. So goroutines that have led stay
// as spares, until the watch dismisses them.

// sparesMax is how many spares there are at most.
const sparesMax = 256

var (
	spares    atomic.Int32
	vacancies = make(chan *leader) // spares wait here; nil dismisses one
)

// fill has a goroutine take the place of a leader, which must have none.
func (l *leader) fill() {
	select {
	case vacancies <- l:
	default:
		go work(l)
	}
}

func work(l *leader) {
	for l != nil {
		l.lead()
		if l = nil; spares.Add(1) <= sparesMax && watched.Load() {
			l = <-vacancies
		}
		spares.Add(-1)
	}
}

// dismiss ends all spares.
func dismiss() {
	for range spares.Load() {
		select {
		case vacancies <- nil:
		default:
		}
	}
}
