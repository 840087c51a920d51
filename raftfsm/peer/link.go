package peer

import (
	"errors"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"seqd/protocol/oneproc"
)

// link is a connection that carries frames. Both the client and the server side use it. Only one goroutine writes
// at a time. Frames that are queued during a write are sent together in the next write.
type link struct {
	conn net.Conn
	flow flow
	wake chan struct{} // Signals the writer goroutine that there is work.
	gone chan struct{} // Closed when the link breaks.

	mu    sync.Mutex
	out   []byte // Frames waiting to be written.
	spare []byte
	// Total bytes removed from the send queue for writing. Frames below this stream offset may have been sent.
	taken  uint64
	space  chan struct{} // Closed when the send queue is emptied; nil if no goroutine is waiting for room.
	broken error
	busy   bool // A write is in progress.
	last   bool // No more frames will be queued, so the link closes once the send queue has been written.

	heard atomic.Bool               // The peer has shown activity since the last heartbeat check.
	ends  atomic.Pointer[time.Time] // Hard deadline for sending the remaining frames; nil until link.drain is called.
}

func newLink(conn net.Conn) *link {
	return &link{conn: conn, flow: newFlow(conn), wake: make(chan struct{}, 1), gone: make(chan struct{})}
}

// reserve waits until the send queue has room, or until the given channel is closed. On success it returns with
// l.mu held. On error, l.mu is not held.
func (l *link) reserve(done <-chan struct{}) error {
	for {
		l.mu.Lock()
		if l.broken != nil {
			defer l.mu.Unlock()
			return l.broken
		}
		if len(l.out) < queuedMax {
			return nil
		}
		if l.space == nil {
			l.space = make(chan struct{})
		}

		space := l.space
		l.mu.Unlock()

		select {
		case <-space:
		case <-l.gone:
		case <-done:
			return errCanceled
		}
	}
}

var errCanceled = errors.New("canceled")

// put queues a frame and returns its offset in the stream. The caller must hold mu.
func (l *link) put(typ frameType, kind byte, id uint64, body []byte) (offset uint64) {
	offset = l.taken + uint64(len(l.out))
	l.out = appendFrame(l.out, typ, kind, id, body)
	return offset
}

// wakeWriter wakes the writer goroutine. It must be called after queuing a frame with link.put.
func (l *link) wakeWriter() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// retract marks a queued frame so that the receiver ignores it. It returns false if the writer has already taken
// the frame. The caller must hold mu.
func (l *link) retract(offset uint64) bool {
	if offset < l.taken {
		return false
	}
	l.out[offset-l.taken+typeOffset] = byte(frameRetracted)
	return true
}

// send queues a frame that expects no reply.
func (l *link) send(typ frameType, kind byte, id uint64, body []byte) error {
	if err := l.reserve(nil); err != nil {
		return err
	}

	l.put(typ, kind, id, body)
	l.mu.Unlock()

	l.wakeWriter()
	return nil
}

// write is the loop of the writer goroutine. It returns when the link breaks, when a write fails, or when the last
// frame has been sent during shutdown. The caller must then call link.fail.
func (l *link) write() error {
	for {
		out, last := l.take()
		if out == nil {
			if last {
				return ErrClosed
			}

			select {
			case <-l.wake:
				// Yield so that other goroutines can add their frames to the same write.
				runtime.Gosched()
				continue
			case <-l.gone:
				return l.err()
			}
		}

		err := l.transmit(out)
		l.wrote()
		if err != nil {
			return err
		}
	}
}

// transmit writes the given frames to the connection. Pings cannot be sent while a large message is being written.
// Progress on that message therefore counts as a sign that the peer is alive.
func (l *link) transmit(out []byte) error {
	oneproc.Count(oneproc.Message)
	if len(out) <= writeChunkSize {
		_, err := l.conn.Write(out)
		return err
	}

	_, err := l.flow.write(out, 0, func(int) {
		l.heard.Store(true)
		if l.ends.Load() != nil {
			l.extendDrain()
		}
	})

	return err
}

// Read implements io.Reader. Any received byte counts as a sign that the peer is alive, even in the middle of a
// frame.
func (l *link) Read(b []byte) (int, error) {
	n, err := l.conn.Read(b)
	if n > 0 {
		l.heard.Store(true)
	}
	return n, err
}

// writeNow writes the queued frames on the calling goroutine. If a write is already in progress, the frames are
// sent after it instead.
func (l *link) writeNow() {
	l.mu.Lock()
	l.unlockAndWrite()
}

// unlockAndWrite is like writeNow for a caller that holds mu. It writes only the frames that are already queued.
func (l *link) unlockAndWrite() {
	out, _ := l.takeLocked()
	l.mu.Unlock()

	if out == nil {
		return
	}
	if err := l.transmit(out); err != nil {
		l.fail(err)
	}
	if l.wrote() {
		l.wakeWriter()
	}
}

// The method wrote must be called after writing the frames that link.take returned. It reports whether the writer
// goroutine has more work.
func (l *link) wrote() (more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.busy = false
	return len(l.out) > 0 || l.last
}

// keepBuffer is the maximum size of a write buffer that is kept for reuse.
const keepBuffer = 1 << 20

// take removes and returns the queued frames. It returns nil if the queue is empty or another goroutine is writing.
// The second result is true if no more frames will be queued.
func (l *link) take() (_ []byte, last bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.takeLocked()
}

func (l *link) takeLocked() (_ []byte, last bool) {
	if l.busy {
		return nil, false // The goroutine that is writing now will wake the writer goroutine when it is done.
	}
	if len(l.out) == 0 || l.broken != nil {
		return nil, l.last
	}

	out := l.out
	l.taken += uint64(len(out))
	l.busy = true
	l.out = l.spare[:0]

	l.spare = nil
	if cap(out) <= keepBuffer {
		// Keep the buffer for reuse. The caller has yet to write it, but the next call of take cannot reuse it
		// before that write has finished.
		l.spare = out
	}

	if l.space != nil {
		close(l.space)
		l.space = nil
	}

	return out, l.last
}

// drain waits until all queued frames are written and the link is closed. It gives up if there is no progress for
// drainIdleLimit, or if the total time exceeds drainTotalLimit.
func (l *link) drain() {
	end := time.Now().Add(drainTotalLimit)
	l.ends.Store(&end)
	l.extendDrain()

	l.mu.Lock()
	l.last = true
	l.mu.Unlock()

	l.wakeWriter()
	<-l.gone
}

// extendDrain sets the write deadline to drainIdleLimit from now, but not past the hard deadline. It is called
// again whenever a large message makes progress.
func (l *link) extendDrain() {
	until := time.Now().Add(drainIdleLimit)
	if end := *l.ends.Load(); until.After(end) {
		until = end
	}
	_ = l.conn.SetWriteDeadline(until)
}

// fail breaks the link and closes the connection. Only the first error is kept. It reports whether this call was
// the first.
func (l *link) fail(err error) bool {
	l.mu.Lock()
	first := l.broken == nil
	if first {
		l.broken = err
		close(l.gone)
	}
	l.mu.Unlock()

	if first {
		_ = l.conn.Close()
	}

	return first
}

func (l *link) err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.broken
}

var errSilent = errors.New("heartbeat timeout: no data received from the peer")

// heartbeat breaks the link if the peer has been silent for too long. The parameter "every" is the interval between
// checks, and "dead" is the longest silence allowed.
//
// On the client side, heartbeat also sends a ping at each check. Without pings, an idle connection or a slow
// handler would look like a dead peer.
func (l *link) heartbeat(every, dead time.Duration, ping bool) {
	tick := time.NewTicker(every)
	defer tick.Stop()

	silent := time.Duration(0)
	for {
		select {
		case <-tick.C:
		case <-l.gone:
			return
		}

		if l.heard.Swap(false) {
			silent = 0
		} else {
			silent += every
			if silent >= dead {
				l.fail(errSilent)
				return
			}
		}

		if ping {
			l.ping()
		}
	}
}

// ping queues a ping, unless the queue is full.
func (l *link) ping() {
	l.mu.Lock()
	if l.broken == nil && len(l.out) < queuedMax {
		l.put(framePing, 0, 0, nil)
	}
	l.mu.Unlock()
	l.wakeWriter()
}
