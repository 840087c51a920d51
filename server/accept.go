package server

import (
	"fmt"
	"net"
	"syscall"
	"time"

	"seqd/protocol/accept"
	"seqd/protocol/eventloop"
	"seqd/protocol/logsink"
	"seqd/protocol/wire"
)

// Bounds of the exponential backoff that Serve applies after a transient Accept error.
const (
	minAcceptDelay = 5 * time.Millisecond
	maxAcceptDelay = time.Second
)

// Serve accepts connections from ln until Shutdown or Close is called, and then returns ErrServerClosed. It retries
// transient errors and returns any other error immediately. Serve always closes ln.
func (s *Server) Serve(ln net.Listener) error {
	defer ln.Close()

	if !s.addListener(ln) {
		return ErrServerClosed
	}
	defer s.removeListener(ln)

	var delay time.Duration
	failures := logsink.Throttle[struct{}]{Every: logInterval}
	for {
		err := s.acceptAll(ln, func() { delay = 0 })
		if s.isClosing() {
			return ErrServerClosed
		}
		if !accept.Transient(err) {
			return err
		}

		delay = min(max(2*delay, minAcceptDelay), maxAcceptDelay)
		if failures.Due(struct{}{}, time.Now()) > 0 {
			s.log.Warn("accept failed, retrying", "error", err, "delay", delay)
		}

		select {
		case <-time.After(delay):
		case <-s.ctx.Done():
		}

		if accept.Exhausted(err) {
			// Close idle unauthenticated connections to free resources. This comes after the backoff delay, so that
			// a client that has just connected has time to send its startup packet and is not mistaken for idle.
			s.pending.makeRoom()
		}
	}
}

// acceptAll starts a connection for each client of ln, until Accept fails or the socket limit is reached. It calls
// accepted for each of them.
func (s *Server) acceptAll(ln net.Listener, accepted func()) error {
	if err := s.checkSocketLimit(); err != nil {
		return err
	}

	return eventloop.AcceptAll(ln, func(conn net.Conn) error {
		accepted()
		s.start(conn, nil)
		return s.checkSocketLimit()
	})
}

// checkSocketLimit returns an error that wraps EMFILE if the number of open connections has reached
// Config.MaxSockets. Serve handles that error as if the process had run out of file descriptors.
func (s *Server) checkSocketLimit() error {
	if limit := int64(s.cfg.MaxSockets); limit > 0 && s.sockets.Load() >= limit {
		return fmt.Errorf("%w: the limit of %d client sockets has been reached", syscall.EMFILE, limit)
	}
	return nil
}

// ServeConn serves one connection and returns when it has closed. Tests use it for in-memory connections.
func (s *Server) ServeConn(conn net.Conn) {
	ended := make(chan struct{})
	if s.start(conn, ended) {
		<-ended
	}
}

// start arranges for conn to be served when the client sends its first bytes. It does not block, and returns false
// if the server is closing. Otherwise, the given channel is closed when the connection ends. The channel may be
// nil.
func (s *Server) start(conn net.Conn, ended chan struct{}) bool {
	c := &connection{Server: s, conn: wire.New(conn, s.cfg.Wire), ended: ended}
	if !s.trackConn() {
		_ = c.conn.Hangup()
		return false
	}

	l := s.pending.add(c.conn)
	if l == nil {
		c.finish(net.ErrClosed)
		return true
	}

	l.deadline = time.Now().Add(s.cfg.AuthTimeout)
	timeout := time.AfterFunc(s.cfg.AuthTimeout, c.conn.Interrupt)
	c.conn.First(func() {
		timeout.Stop()
		c.open(l)
	})

	return true
}

// trackConn counts a new connection. It returns false if the server is closing.
func (s *Server) trackConn() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.closing {
		return false
	}

	s.accepted.Add(1)
	s.sockets.Add(1)
	s.conns.Add(1)
	return true
}

func (s *Server) addListener(ln net.Listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.closing {
		return false
	}

	s.listeners[ln] = struct{}{}
	return true
}

func (s *Server) removeListener(ln net.Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.listeners, ln)
}

func (s *Server) isClosing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closing
}
