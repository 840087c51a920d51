package session

import (
	"errors"
	"net"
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
//
// The detour through the event loop wakes one more thread. A batch shares that cost, but a single client would pay it
// as latency. A session therefore blocks instead while it is the only one that has to wait.

// errParked reports that a request has been started and stored in a parking. It never reaches a client.
var errParked = errors.New("the request has been started, and the session will resume when it finishes")

// parkedSessions counts the sessions between park and the end of their wait. It is global, like the event loop.
var parkedSessions atomic.Int32

// parking holds a session's parked statement.
type parking struct {
	wake    func()      // Sets woken and resumes the connection; nil if the connection cannot be suspended.
	woken   atomic.Bool // The session should stop being parked.
	alone   bool        // The started request will not call wake, so the session must block.
	crowded bool        // Another session was waiting at the same time as this session's latest request.
	units   []fastUnit  // The parked statement, followed by the rest of its batch; empty if nothing is parked.

	// The started request is either a fetch or a list of keyed calls.
	fetch fetch
	keys  PendingKeys
	calls int // Number of keyed calls.
}

// newFastPath returns the initial fast-path state of the session.
func (s *Session) newFastPath() *fastPath {
	f := new(fastPath)
	if c, ok := s.conn.(interface{ NetConn() net.Conn }); ok {
		if socket, ok := c.NetConn().(interface{ Resume() }); ok { // The connection belongs to the event loop.
			f.parking.wake = func() {
				f.parking.woken.Store(true)
				socket.Resume()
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

// wakeForStart returns the wake function for a request that is about to start. It is nil if the session will block.
func (p *parking) wakeForStart() func() {
	if p.alone = !p.crowded && parkedSessions.Load() == 0; p.alone {
		return nil
	}
	return p.wake
}

// Parked reports whether the session is in the middle of a statement, although Run has returned.
func (s *Session) Parked() bool { return s.fast != nil && len(s.fast.parking.units) > 0 }

// staysParked reports whether the session has a parked statement that cannot continue yet.
func (s *Session) staysParked() bool { return s.Parked() && !s.fast.parking.woken.Load() }

// park saves the statements that remain after errParked. The first one has started the request.
func (s *Session) park(units []fastUnit) {
	p := &s.fast.parking
	p.units = append(p.units[:0], units...)
	s.publishWait()
	p.crowded = parkedSessions.Add(1) > 1
	if p.alone {
		p.woken.Store(true)
		return
	}
	s.interrupt.setWake(p.wake)
}

// resumeParked finishes the parked request and answers the rest of its batch.
func (s *Session) resumeParked() error {
	p := &s.fast.parking
	units := p.units
	p.units = units[:0]
	defer func() { clear(units[len(p.units):]) }() // A later statement of the batch may have been parked.
	if err := s.awaitParked(p); err != nil {
		s.uncountAfter(units)
		return s.failBeforeAnswer(&units[0], s.clientError(err))
	}
	return s.continueFast(nil, units, nil)
}

// awaitParked waits for the parked request, and stores its values where writeFastAnswers looks for them.
func (s *Session) awaitParked(p *parking) (err error) {
	s.interrupt.setWake(nil)
	defer func() {
		p.crowded = parkedSessions.Add(-1) > 0 || p.crowded
		p.woken.Store(false) // Reset this flag last, because the request may set it again during the wait.
	}()
	if p.keys == nil {
		return s.fast.setTaken(s.resumeFetch(p))
	}
	s.fast.keyed.results, err = s.resumeKeys(p)
	return err
}
