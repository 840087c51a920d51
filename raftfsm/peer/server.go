package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"seqd/protocol/sqlstate"
)

// serverConn is the serving side of a connection.
type serverConn struct {
	*link
	handlers
	reply   []byte // Reusable buffer for fast path replies. Used only by the reader goroutine.
	from    Identity
	ctx     context.Context
	tasks   chan frame
	idle    chan struct{} // Semaphore that limits the number of idle workers.
	workers sync.WaitGroup

	running map[uint64]*worker // The worker of each running call, by call ID. Guarded by link.mu.
}

// worker is the state of a goroutine that runs calls one at a time. To avoid an allocation per call, it reuses one
// context until that context is canceled.
type worker struct {
	ctx    context.Context
	cancel context.CancelFunc
}

// idleWorkers is the maximum number of idle workers that a connection keeps.
const idleWorkers = 64

func serveConn(ctx context.Context, conn net.Conn, h handlers, from Identity) error {
	ctx, cancel := newConnContext(ctx)
	defer cancel()

	s := &serverConn{
		link:     newLink(conn),
		handlers: h,
		from:     from,
		ctx:      ctx,
		tasks:    make(chan frame),
		idle:     make(chan struct{}, idleWorkers),
		running:  map[uint64]*worker{},
	}

	var wg sync.WaitGroup
	wg.Go(func() {
		err := s.write()
		if errors.Is(err, ErrClosed) {
			linger(conn, drainIdleLimit)
		}
		s.fail(err)
	})

	wg.Go(func() { s.heartbeat(pingEvery, deadAfter, false) })
	stop := context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Unix(1, 0)) })
	err := s.read()
	stop()

	ending := ctx.Err() != nil // The local side is closing the connection.
	if !ending {
		s.fail(err)
	}

	cancel()
	close(s.tasks)
	s.workers.Wait()

	if ending {
		s.drain()
	}

	wg.Wait()
	return s.err()
}

// linger half-closes the connection and waits, for at most the given duration, until the peer closes it too.
// Closing a socket with unread input makes the kernel reset the connection, which would discard replies still in
// transit. No other goroutine may read from conn.
func linger(conn net.Conn, limit time.Duration) {
	if c, ok := conn.(*tracked); ok {
		conn = c.raw()
	}

	half, ok := conn.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		return
	}

	_ = conn.SetReadDeadline(time.Now().Add(limit))
	_, _ = io.Copy(io.Discard, conn)
}

func (s *serverConn) read() error {
	r := newFrameReader(s.link)
	for {
		f, err := r.next()
		if err != nil {
			return err
		}

		switch f.typ {
		case frameCall:
			if s.fast != nil && s.answerNow(f, r.r.Buffered() == 0) {
				continue
			}
			if err := s.start(f); err != nil {
				return err
			}
		case frameCancel:
			s.cancelCall(f.id)
		case framePing:
			if err := s.send(framePong, 0, 0, nil); err != nil {
				return err
			}
		case frameRetracted:
		default:
			return fmt.Errorf("%w: unexpected frame type %d from the client", errFrame, byte(f.typ))
		}
	}
}

// answerNow tries to serve a call directly on the reader goroutine, and reports whether it did. This avoids the
// handoff to a worker goroutine, which is half of an RPC's overhead. The saving matters because most calls do very
// little work.
func (s *serverConn) answerNow(f frame, last bool) bool {
	reply, ok := s.fast(s.from, f.kind, f.body, s.reply[:0])
	if !ok {
		return false
	}
	if cap(reply) <= keepReply {
		s.reply = reply
	}
	if s.reserve(nil) != nil {
		return true // The link is broken, and the next read returns the error.
	}

	s.put(frameReply, f.kind, f.id, reply)
	s.mu.Unlock()

	if last {
		s.writeNow()
	} else {
		s.wakeWriter() // More calls have arrived, so their replies can share one write.
	}

	return true
}

// keepReply is the maximum size of a reply buffer that a connection keeps for reuse.
const keepReply = 64 << 10

// These sentinel values in serverConn.running stand for calls that no worker has started yet. The first marks a
// queued call, and the second marks a queued call that the caller has abandoned.
var (
	waiting   = &worker{}
	withdrawn = &worker{}
)

// start passes a call to a worker goroutine. It registers the call's ID first, so that a cancel frame that arrives
// right afterward finds the call.
func (s *serverConn) start(f frame) error {
	s.mu.Lock()
	n := len(s.running)
	taken := s.running[f.id] != nil
	if !taken && n < callsMax {
		s.running[f.id] = waiting
	}
	s.mu.Unlock()

	switch {
	case taken:
		return fmt.Errorf("%w: a request with ID %d is already running", errFrame, f.id)
	case n >= callsMax:
		return s.send(frameError, f.kind, f.id, appendError(nil, sqlstate.Errorf(sqlstate.ConfigurationLimitExceeded,
			"too many concurrent requests from node %q, connected from %s (the limit is %d)",
			NameOf(s.from.NodeID), callerAddr(s.conn), callsMax)))
	}

	select {
	case s.tasks <- f:
	default:
		s.workers.Add(1)
		go s.work(f)
	}

	return nil
}

func (s *serverConn) cancelCall(id uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	switch w := s.running[id]; w {
	case nil, withdrawn: // The call has already finished or been canceled.
	case waiting:
		s.running[id] = withdrawn
	default:
		w.cancel()
	}
}

func (s *serverConn) work(f frame) {
	defer s.workers.Done()

	w := &worker{}
	defer func() { w.end() }()

	for {
		s.run(w, f)
		select {
		case s.idle <- struct{}{}:
		default:
			return // There are already enough idle workers.
		}

		var ok bool
		f, ok = <-s.tasks
		<-s.idle

		if !ok {
			return
		}
	}
}

func (w *worker) end() {
	if w.cancel != nil {
		w.cancel()
	}
}

// run executes one call and queues its reply.
func (s *serverConn) run(w *worker, f frame) {
	if w.ctx == nil || w.ctx.Err() != nil {
		w.end()
		w.ctx, w.cancel = context.WithCancel(s.ctx)
	}

	s.mu.Lock()
	if s.running[f.id] == withdrawn {
		delete(s.running, f.id)
		s.mu.Unlock()
		return // The caller abandoned the call before it started.
	}

	s.running[f.id] = w
	s.mu.Unlock()

	reply, err := s.full(w.ctx, s.from, f.kind, f.body)

	if err != nil && w.ctx.Err() != nil {
		// The caller has abandoned the call, or the connection is closing. Do not send the handler's error. The
		// caller would conclude that the call had no effect, but the handler may have had one before it was
		// canceled.
		s.mu.Lock()
		delete(s.running, f.id)
		s.mu.Unlock()
		return
	}

	typ := frameReply
	if err == nil && len(reply) > MaxBody {
		err = sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"a reply of %d bytes to another node exceeds the limit of %d bytes", len(reply), MaxBody)
	}
	if err != nil {
		typ = frameError
		reply = appendError(nil, err)
	}

	failed := s.reserve(nil)
	if failed != nil {
		s.mu.Lock()
	}

	// Release the call's ID before sending the reply, so that the caller can reuse it immediately.
	delete(s.running, f.id)
	if failed == nil {
		s.put(typ, f.kind, f.id, reply)
	}
	s.mu.Unlock()

	s.wakeWriter()
}
