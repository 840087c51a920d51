package server

import (
	"context"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// handshake reads the startup packets, authenticates the client and registers it. It sets c.client at that point, so
// that finish unregisters the client even after an error or a panic. After a CancelRequest, c.client stays nil.
func (c *connection) handshake(l *login) error {
	client, err := c.identify(l)
	if client == nil || err != nil {
		return err
	}

	if c.cfg.Classify != nil {
		client.class = c.cfg.Classify(client)
	}

	sessions, err := c.registry.add(client)
	if err != nil {
		return err
	}
	c.client = client

	c.conn.Send(&pgproto3.AuthenticationOk{})
	if err := c.cfg.Authenticator.Admit(client, sessions); err != nil {
		return &refusal{err}
	}

	return nil
}

// identify reads the startup packets and runs the Authenticator. The connection is no longer pending afterward, even
// after a panic. If it was evicted, that error replaces any other result.
func (s *Server) identify(l *login) (client *Client, err error) {
	defer func() {
		if cause := s.pending.remove(l); cause != nil {
			client, err = nil, cause
		}
	}()

	if err := l.conn.SetReadDeadline(l.deadline); err != nil {
		return nil, err
	}

	requested := func() { s.pending.markWaiting(l) }
	acquire := func() (func(), error) { return s.acquireSlot(l, s.handshakes, answerTime) }

	l.conn.BeforeTLS(requested, acquire)
	startup, cancel, err := l.conn.Startup()
	l.conn.BeforeTLS(nil, nil)

	if err != nil {
		return nil, err
	}
	if cancel != nil {
		return nil, s.cancelRequest(l, cancel)
	}

	s.pending.markWaiting(l)
	client = newClient(l.conn, startup)
	if err := s.authenticate(l, client); err != nil {
		return nil, err
	}

	return client, nil
}

// authenticate runs the Authenticator under AuthTimeout, which restarts after a wait for a slot.
func (s *Server) authenticate(l *login, client *Client) error {
	ctx, cancel := context.WithCancelCause(s.ctx)
	defer cancel(nil)

	timeout := time.AfterFunc(s.cfg.AuthTimeout, func() { cancel(context.DeadlineExceeded) })
	defer timeout.Stop()

	defer func() {
		client.acquireSlot = nil
		client.displaced = nil
	}()

	client.displaced = func() bool { return s.pending.evicted(l) }
	client.acquireSlot = func(cost time.Duration) (func(), error) {
		timeout.Stop()
		defer timeout.Reset(s.cfg.AuthTimeout)
		return s.acquireSlot(l, s.proofs, answerTime+min(slotsPerCPU*cost, maxProofTime))
	}

	if err := s.cfg.Authenticator.Authenticate(&handoffContext{Context: ctx, client: client}, client); err != nil {
		return &refusal{err}
	}

	return nil
}

// handoffContext is the context passed to Authenticate. Code that calls a context's Done method is about to block,
// and blocking would stall the event loop. The first call of Done therefore moves the event loop to another
// goroutine (see wire.Conn.HandOff).
type handoffContext struct {
	context.Context
	client *Client
	// Ensures that only the first call of Done calls HandOff. Later calls may come from derived contexts on other
	// goroutines, and only the goroutine that serves the connection may call HandOff.
	once sync.Once
}

// Done implements context.Context.
func (p *handoffContext) Done() <-chan struct{} {
	p.once.Do(p.client.Conn.HandOff)
	return p.Context.Done()
}

const (
	// maxProofTime limits how long a client that is computing its SCRAM proof can keep the next queued client from
	// starting.
	maxProofTime = 10 * time.Second
	// crowdedDelay is how long the server waits before it refuses a client because the queue is full. The delay
	// stops clients from retrying in a tight loop.
	crowdedDelay = time.Second
)

// acquireSlot waits until the client may perform an expensive login step. It then resets the read deadline to a
// full AuthTimeout. The connection cannot be evicted during the wait or during the step. After an error, the client
// holds no slot.
func (s *Server) acquireSlot(l *login, queue *authQueue, lateAfter time.Duration) (done func(), err error) {
	l.conn.HandOff()
	s.pending.markBusy(l)
	from := Network(Address(l.conn.RemoteAddr()))

	slot, err := queue.acquire(s.ctx, from, lateAfter)
	if err == errQueueFull {
		s.pending.markWaiting(l)
		select {
		case <-time.After(crowdedDelay):
		case <-s.ctx.Done():
		}
		s.pending.refuse(l)
	}

	if err != nil {
		return nil, err
	}

	done = func() {
		slot.release()
		s.pending.markWaiting(l)
	}
	if err := l.conn.SetReadDeadline(time.Now().Add(s.cfg.AuthTimeout)); err != nil {
		done()
		return nil, err
	}

	return done, nil
}
