package server

import (
	"fmt"
	"net"
	"syscall"
	"time"

	"seqd/protocol/accept"
	"seqd/protocol/eventloop"
	"seqd/protocol/logthrottle"
	"seqd/protocol/wire"
)

// Serve waits between these bounds after a transient error of Accept.
const (
	minAcceptDelay = 5 * time.Millisecond
	maxAcceptDelay = time.Second
)

// Serve accepts connections from ln until Shutdown or Close, and then returns ErrServerClosed. It
// returns earlier only with an error that does not go away by waiting. In the end it closes ln.
func (s *Server) Serve(ln net.Listener) error {
	defer ln.Close()
	if !s.addListener(ln) {
		return ErrServerClosed
	}
	defer s.removeListener(ln)
	var delay time.Duration
	failures := logthrottle.Repeats[struct{}]{Every: noteEvery}
	for {
		err := s.roomForMore()
		if err == nil {
			err = eventloop.AcceptAll(ln, func(conn net.Conn) error {
				delay = 0
				s.start(conn, nil)
				return s.roomForMore()
			})
		}
		if s.isClosing() {
			return ErrServerClosed
		}
		if !accept.Transient(err) {
			return err
		}
		delay = min(max(2*delay, minAcceptDelay), maxAcceptDelay)
		if failures.Due(struct{}{}, time.Now()) > 0 {
			s.log.Warn("accept failed, trying again", "error", err, "delay", delay)
		}
		select {
		case <-time.After(delay):
		case <-s.ctx.Done():
		}
		if accept.Exhausted(err) {
			s.pending.makeRoom() // The delay gave the newest client time to send its startup packet.
		}
	}
}

// roomForMore returns what Accept would if the process had no descriptors but MaxSockets.
func (s *Server) roomForMore() error {
	if most := int64(s.cfg.MaxSockets); most > 0 && s.sockets.Load() >= most {
		return fmt.Errorf("%w: clients may have %d", syscall.EMFILE, most)
	}
	return nil
}

// ServeConn serves one connection, and returns when that is over. Tests use it for connections
// without a socket.
func (s *Server) ServeConn(conn net.Conn) {
	if ended := make(chan struct{}); s.start(conn, ended) {
		<-ended
	}
}

// start has a connection served when its client speaks, and does not wait. If it returns true, ended
// is closed in the end, unless it is nil.
func (s *Server) start(conn net.Conn, ended chan struct{}) bool {
	c := &connection{Server: s, conn: wire.New(conn, s.cfg.Wire), ended: ended}
	if !s.enter() {
		_ = c.conn.Hangup()
		return false
	}
	l := s.pending.add(c.conn)
	if l == nil {
		c.over(net.ErrClosed)
		return true
	}
	l.deadline = time.Now().Add(s.cfg.AuthTimeout)
	silent := time.AfterFunc(s.cfg.AuthTimeout, c.conn.Interrupt)
	c.conn.First(func() {
		silent.Stop()
		c.open(l)
	})
	return true
}

// enter counts a connection, or refuses it because the server is closing.
func (s *Server) enter() bool {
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
