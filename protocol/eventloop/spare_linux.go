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
	vacancies = make(chan *poller) // spares receive a poller to run from this channel, or nil to exit
)

// spawn runs the poller on a spare goroutine, or on a new one if no spare is waiting. No goroutine may be running
// the poller already.
func (p *poller) spawn() {
	select {
	case vacancies <- p:
	default:
		go work(p)
	}
}

func work(p *poller) {
	for p != nil {
		p.run()
		p = nil
		if spares.Add(1) <= sparesMax && watchdogRunning.Load() {
			p = <-vacancies
		}
		spares.Add(-1)
	}
}

// stopSpares makes all waiting spare goroutines exit.
func stopSpares() {
	for range spares.Load() {
		select {
		case vacancies <- nil:
		default:
		}
	}
}
