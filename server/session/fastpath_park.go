package session

import (
	"errors"
	"sync/atomic"
)

// A fast-path statement that must wait for the Raft log, the leader or a lock is parked. The session starts the
// request in the backend, saves the statements that it has not answered yet, and returns from Run. The server then
// suspends the connection, which needs no goroutine. When the request finishes, the event loop calls Run again.
//
// Invariants:
//   - A parked statement is still running. It can be canceled, pg_stat_activity shows it as active, and its messages
//     stay in the input buffer. The session reads no input and handles no other message until it has resumed.
//   - Every started request is waited for exactly once, with the statement's context. The blocking path is the same
//     start followed by the same wait, so both paths report the same outcomes.
//   - A wake-up is only a hint that the wait will not block. If the wait blocks anyway, for example to retry on a new
//     leader or to learn the outcome of a canceled call, it hands off the poller as any other wait does.
//   - The session is woken when the request finishes, and when the statement is interrupted.

// errParked reports that a request has been started and stored in a parking. It never reaches a client.
var errParked = errors.New("the request is parked")

// parking holds a session's parked statement.
type parking struct {
	wake  func()      // Sets woken and resumes the connection; nil if the connection cannot be suspended.
	woken atomic.Bool // The session should stop being parked.
	units []fastUnit  // The parked statement, followed by the rest of its batch; empty if nothing is parked.

	// The started request is either a fetch or a list of keyed calls.
	fetch fetch
	keys  PendingKeys
	calls int // Number of keyed calls.
}

// newFastPath returns the initial fast-path state of the session.
func (s *Session) newFastPath() *fastPath {
	f := new(fastPath)
	if c, ok := s.conn.(interface{ Resumer() func() }); ok {
		if resume := c.Resumer(); resume != nil {
			f.parking.wake = func() {
				f.parking.woken.Store(true)
				resume()
			}
		}
	}
	return f
}

// parkingIfAllowed returns the place for a request that must wait, or nil if the session has to block instead.
func (f *fastPath) parkingIfAllowed() *parking {
	if f.parking.wake == nil {
		return nil
	}
	return &f.parking
}

// Parked reports whether Run has returned in the middle of a statement. See Run.
func (s *Session) Parked() bool { return s.fast != nil && len(s.fast.parking.units) > 0 }

// park saves the statements that remain after errParked. The first one has started the request.
func (s *Session) park(units []fastUnit) {
	p := &s.fast.parking
	p.units = append(p.units[:0], units...)
	s.publishWait()
	s.interrupt.setWake(p.wake)
}

// resumeParked finishes the parked request and answers the rest of its batch. It does nothing if the session has not
// been woken, for example if only more input has arrived.
func (s *Session) resumeParked() error {
	p := &s.fast.parking
	if !p.woken.Swap(false) {
		return nil
	}
	s.interrupt.setWake(nil)
	units := p.units
	p.units = units[:0]
	defer func() { clear(units[len(p.units):]) }() // A later statement of the batch may have been parked.
	var err error
	if p.keys != nil {
		s.fast.keyed.results, err = s.resumeKeys(p)
	} else {
		err = s.fast.setTaken(s.resumeFetch(p))
	}
	if err != nil {
		return s.failBeforeAnswer(&units[0], s.clientError(err))
	}
	return s.continueFast(nil, units, nil)
}
