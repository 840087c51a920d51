package values

import "sync/atomic"

// Parking lets a session's call wait without a goroutine. Caller.Start parks the call, and the session returns to the
// event loop. When Woken is true, the session runs again and calls Caller.Finish.
//
// Invariants:
//   - Every started request is waited for exactly once, with the statement's context. A call that blocks is the same
//     start followed by the same wait, so both report the same outcomes.
//   - The session is woken when the request finishes, and when the statement is interrupted.
//   - A wake-up is only a hint that the wait will not block. If the wait blocks anyway, for example to retry on a new
//     leader or to learn the outcome of a canceled call, it hands off the poller as any other wait does.
type Parking struct {
	wake  func()      // Sets woken and resumes the session.
	woken atomic.Bool // The session should stop being parked.
}

// NewParking returns the Parking of a session. The function resume makes the event loop run the session again. It can
// be called from any goroutine, and must not block.
func NewParking(resume func()) *Parking {
	p := new(Parking)
	p.wake = func() {
		p.woken.Store(true)
		resume()
	}
	return p
}

// Woken reports whether the session should continue its parked call.
func (p *Parking) Woken() bool { return p.woken.Load() }

// wakeForStart returns the wake function for a request that is about to start. It is nil if p is nil, because the
// session then blocks.
func (p *Parking) wakeForStart() func() {
	if p == nil {
		return nil
	}
	return p.wake
}

func (p *Parking) park(statement Interrupt) { statement.SetWake(p.wake) }

// unpark must run after the wait, because the request may set woken again during the wait.
func (p *Parking) unpark() { p.woken.Store(false) }
