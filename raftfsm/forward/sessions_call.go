package forward

import (
	"context"
	"errors"
	"time"
)

const (
	// signalTimeout limits each of the two calls of a signal.
	signalTimeout = 2 * time.Second
	// listTimeout limits a call for pg_stat_activity or pg_locks. A node that fails to answer any call in this time
	// counts as unresponsive for unresponsiveFor, or until it answers.
	listTimeout     = time.Second
	unresponsiveFor = 5 * time.Second
	// unresponsiveListWait is how long pg_stat_activity and pg_locks wait for an unresponsive node.
	unresponsiveListWait = 100 * time.Millisecond
	// maxCancelLookups is the number of calls to one node above which cancel requests are not passed on to it. These
	// requests come from unauthenticated clients, and each holds a connection.
	maxCancelLookups = 512
)

var (
	errUnresponsive = errors.New("the node is not responding")
	errTooManyCalls = errors.New("too many cancel requests are waiting for the node")
	errNotHandled   = errors.New("the node did not handle the request")
)

// peerLoad limits the calls that wait for one node. An unresponsive node gets one call at a time, and others
// fail at once.
type peerLoad struct {
	calls             int
	unresponsiveUntil time.Time
}

// directCall is a call to one node, which is never resent. It has its own goroutine and context, because only a
// session's own goroutine may wait on the session's context.
type directCall struct {
	to     Member
	giveUp <-chan time.Time // Ends the wait, but not the call; may be nil.
	done   chan struct{}    // Closed when body and err are set.
	body   reader
	err    error
}

func (s *Sessions) callAll(members []Member, kind byte, q request) []*directCall {
	calls := make([]*directCall, len(members))
	for i, m := range members {
		calls[i] = s.call(m, kind, q)
	}
	return calls
}

// call starts a call.
func (s *Sessions) call(to Member, kind byte, q request) *directCall {
	c := &directCall{to: to, done: make(chan struct{})}
	unresponsive, err := s.beginCall(to, q.signal.needsKey)
	if err != nil {
		c.err = err
		close(c.done)
		return c
	}

	timeout := signalTimeout
	if kind == kindActivity || kind == kindLockTable {
		timeout = listTimeout
		if unresponsive {
			c.giveUp = time.After(unresponsiveListWait)
		}
	}

	q.gateway = s.b.gateway

	go func() {
		defer close(c.done)

		began := time.Now()
		ctx, cancel := context.WithTimeout(s.b.ctx, timeout)
		defer cancel()

		answer, err := s.b.dial(to.Addr).Call(ctx, kind, q.encode(kind))
		s.endCall(to, err != nil && time.Since(began) >= listTimeout)
		c.err = err
		if err == nil {
			c.body, c.err = bodyOf(answer)
		}
	}()

	return c
}

func bodyOf(answer []byte) (reader, error) {
	var p reply
	switch err := p.decode(answer); {
	case err != nil:
		return reader{}, err
	case p.status == statusRejected:
		return reader{}, p.err
	case p.status != statusDone:
		return reader{}, errNotHandled
	}

	return p.body, nil
}

// await returns the body of the reply. After an error, the body is empty.
func (c *directCall) await(ctx context.Context) (reader, error) {
	select {
	case <-c.done:
	case <-c.giveUp:
	case <-ctx.Done():
		return reader{}, ctx.Err()
	}

	select {
	case <-c.done: // The reply may have arrived during the wait for another node.
		return c.body, c.err
	default:
		return reader{}, errUnresponsive
	}
}

func (s *Sessions) beginCall(to Member, unauthenticated bool) (unresponsive bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	load := s.load[to.ID]
	if load == nil {
		load = &peerLoad{}
		s.load[to.ID] = load
	}

	unresponsive = time.Now().Before(load.unresponsiveUntil)
	switch {
	case unresponsive && load.calls > 0:
		return true, errUnresponsive
	case unauthenticated && load.calls >= maxCancelLookups:
		return false, errTooManyCalls
	}

	load.calls++
	return unresponsive, nil
}

func (s *Sessions) endCall(to Member, timedOut bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	load := s.load[to.ID]
	load.calls--
	load.unresponsiveUntil = (time.Time{})
	if timedOut {
		load.unresponsiveUntil = time.Now().Add(unresponsiveFor)
	}
}
