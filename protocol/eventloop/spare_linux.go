package eventloop

import "sync/atomic"

// Goroutines that have finished polling are kept for reuse until the event loop becomes idle. On a Raft follower,
// every slow-path nextval blocks, so another goroutine must take over the polling. If that were a new goroutine each
// time, the node would spend a seventh of its CPU time on growing stacks.

// sparesMax is the maximum number of idle goroutines that are kept for reuse as pollers.
const sparesMax = 256

var (
	spares    atomic.Int32
	vacancies = make(chan *poller) // idle goroutines receive a poller to run from this channel, or nil to exit
)

// spawn runs the poller on an idle goroutine that was kept for reuse, or on a new one if there is none. No
// goroutine may be running the poller already.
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

// stopSpares stops the idle goroutines that were kept for reuse.
func stopSpares() {
	for range spares.Load() {
		select {
		case vacancies <- nil:
		default:
		}
	}
}
