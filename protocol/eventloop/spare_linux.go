package eventloop

import (
	"sync/atomic"
)

// On a Raft follower, every request blocks and therefore hands off its poller. Starting a new goroutine for each
// handoff would spend a seventh of the node's CPU time on growing stacks. Goroutines that have run a poller are
// therefore kept as spares until the watchdog stops them.

// sparesMax is the maximum number of spare goroutines.
const sparesMax = 256

var (
	spares    atomic.Int32
	vacancies = make(chan *leader) // spares receive a poller to run from this channel, or nil to exit
)

// spawn runs the poller on a spare goroutine, or on a new one if no spare is waiting. No goroutine may be running
// the poller already.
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

// stopSpares makes all waiting spare goroutines exit.
func dismiss() {
	for range spares.Load() {
		select {
		case vacancies <- nil:
		default:
		}
	}
}
