package eventloop

import (
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"seqd/protocol/oneproc"
)

// Conn is a socket that is registered with the event loop. At any time, at most one goroutine is serving it; that
// goroutine is called its owner.
//
// Conn implements net.Conn with two differences: only the owner may read and write, and the file descriptor stays
// open until the owner calls Release.
type Conn struct {
	fd            int
	local, remote net.Addr

	state atomic.Int32
	// peerClosed is set when the client has closed its side. Normally, a short read means that there is no more
	// input. If peerClosed is set, one more read is needed to receive EOF.
	peerClosed        atomic.Bool
	writable          atomic.Bool // the socket may have become writable since a write last blocked
	bounded           atomic.Bool // a read deadline is set, or the connection is closed
	writesInterrupted atomic.Bool // set by InterruptWrites
	waiter            atomic.Pointer[chan struct{}]

	// Only the goroutine that is serving the connection may access these fields.
	poller      *poller       // the poller serving this connection; nil if it has its own goroutine
	generation  uint64        // value of poller.generation when the poller began serving this connection
	serve       func()        // the callback passed to Disown
	received    *inputBuffer  // input that the poller has read ahead; nil if there is none
	unsent      string        // output left over from SendAndDisown; see Unsent
	peerTimeout time.Duration // set by SetPeerTimeout
	drained     bool          // the last read emptied the socket's receive buffer
	batched     bool          // SendAndDisown has succeeded once, so a poller may read ahead
	nonblocking bool          // set by SetNonblocking

	mu                          sync.Mutex
	closed, released            bool
	readDeadline, writeDeadline deadline
}

// Values of Conn.state.
const (
	owned    int32 = iota // a goroutine is serving the connection
	notified              // a goroutine is serving the connection, and has not yet seen the latest event
	unowned               // no goroutine is serving the connection; the next event assigns one
)

// deadline is a point in time, stored as the time elapsed since the process started. Zero means no deadline. The
// type saves memory: every connection has two deadlines, and a time.Time would be three times as large.
type deadline time.Duration

var origin = time.Now()

func deadlineAt(t time.Time) deadline {
	if t.IsZero() {
		return 0
	}
	return deadline(max(t.Sub(origin), 1))
}

func (d deadline) left() time.Duration { return time.Duration(d) - time.Since(origin) }

// errWouldBlock is the type of ErrWouldBlock. It is a temporary error, so crypto/tls allows further reads after it.
type errWouldBlock struct{}

func (errWouldBlock) Error() string   { return "read would block" }
func (errWouldBlock) Timeout() bool   { return false }
func (errWouldBlock) Temporary() bool { return true }

// ErrWouldBlock is returned by a nonblocking Read when no input is available. See SetNonblocking.
var ErrWouldBlock net.Error = errWouldBlock{}

// Adopt moves conn to the event loop. The caller owns the returned Conn and must stop using conn. Adopt returns
// nil, and leaves conn usable, if conn is not a socket or cannot be registered.
func Adopt(conn net.Conn) *Conn {
	switch conn := conn.(type) {
	case *Conn:
		return conn
	case *net.TCPConn, *net.UnixConn:
		if c := adopt(conn.(syscall.Conn), conn.LocalAddr(), conn.RemoteAddr()); c != nil {
			_ = conn.Close() // the duplicated descriptor keeps the socket open
			return c
		}
	}

	return nil
}

// adopt registers a duplicate of the socket's descriptor with the event loop. A duplicate is needed because the
// original descriptor cannot be removed from the Go runtime's network poller.
func adopt(socket syscall.Conn, local, remote net.Addr) *Conn {
	raw, err := socket.SyscallConn()
	if err != nil || !start() {
		return nil
	}

	second := -1
	err = raw.Control(func(fd uintptr) { second, _ = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
	if err != nil || second < 0 {
		return nil
	}

	return register(second, local, remote)
}

// register adds fd to the epoll instance. On failure, it closes fd and returns nil.
func register(fd int, local, remote net.Addr) *Conn {
	c := &Conn{fd: fd, local: local, remote: remote, drained: true} // epoll reports any input that is already pending
	if conns.add(c) {
		if c.control(unix.EPOLL_CTL_ADD, input) == nil {
			return c
		}
		conns.remove(c)
	}

	_ = unix.Close(fd)
	return nil
}

// input is the set of epoll events that every connection is registered for. EPOLLOUT is added only while a write is
// blocked. Otherwise a Unix socket would wake the event loop every time the client reads.
const input = unix.EPOLLIN | unix.EPOLLRDHUP | unix.EPOLLET

func (c *Conn) control(op int, events uint32) error {
	return unix.EpollCtl(epoll, op, c.fd, &unix.EpollEvent{Events: events, Fd: int32(c.fd)})
}

// event records epoll events for the connection. It returns true if no goroutine was serving the connection, in
// which case the caller must now serve it.
func (c *Conn) event(events uint32) (mine bool) {
	if events&(unix.EPOLLRDHUP|unix.EPOLLHUP|unix.EPOLLERR) != 0 {
		c.peerClosed.Store(true)
	}
	if events&^unix.EPOLLIN != 0 {
		c.writable.Store(true)
	}

	return c.notify()
}

// notify tells the goroutine that is serving the connection about an event, and wakes it if necessary. If no
// goroutine is serving the connection, notify returns true, and the caller must serve it.
func (c *Conn) notify() (mine bool) {
	for {
		switch c.state.Load() {
		case unowned:
			if c.state.CompareAndSwap(unowned, owned) {
				c.drained = false
				return true
			}
		case owned:
			if !c.state.CompareAndSwap(owned, notified) {
				continue
			}
			fallthrough
		default:
			if w := c.waiter.Load(); w != nil {
				select {
				case *w <- struct{}{}:
				default:
				}
			}
			return false
		}
	}
}

// Wake causes the connection to be served as if input had arrived. It may be called from any goroutine and never
// blocks.
func (c *Conn) Wake() {
	if c.notify() {
		go c.serve()
	}
}

// Disown returns the connection to the event loop to wait for input, without a goroutine. The event loop runs the
// serve callback when input arrives or Wake is called. Disown returns false if more input may already be available;
// the caller then still owns the connection and must read again.
func (c *Conn) Disown(serve func()) bool { return c.consumed() && c.Suspend(serve) }

// consumed reports whether Read has returned all input that had arrived at the last event.
func (c *Conn) consumed() bool { return c.drained && c.received == nil }

// Suspend is like Disown, but succeeds even if there is unread input. It is for an owner that is waiting for Resume.
func (c *Conn) Suspend(serve func()) bool {
	p := c.poller
	c.serve = serve
	c.poller = nil
	if c.waiter.Load() != nil {
		c.waiter.Store(nil)
	}
	if c.state.CompareAndSwap(owned, unowned) {
		return true
	}

	c.poller = p
	c.ackEvents()
	return false
}

// Borrow runs f with exclusive access to the connection if no goroutine is serving it, and reports whether it ran
// f. Events that arrive in the meantime are served after f returns.
func (c *Conn) Borrow(f func()) bool {
	if !c.state.CompareAndSwap(unowned, owned) {
		return false
	}

	f()
	if !c.state.CompareAndSwap(owned, unowned) {
		c.ackEvents()
		go c.serve()
	}

	return true
}

// ackEvents records that the goroutine serving the connection has seen all events so far, and that the socket may
// be readable. This also consumes any pending call of Wake. The caller must therefore check for work after
// ackEvents returns, or it could miss that wake-up.
func (c *Conn) ackEvents() {
	if c.state.Load() == notified {
		c.state.Store(owned)
		c.drained = false
	}
}

// HandOff keeps one slow connection from stalling the others. If the calling goroutine is polling for the event
// loop, HandOff moves the polling to another goroutine. The goroutine that serves c must call HandOff before it
// blocks or starts a long computation.
func (c *Conn) HandOff() {
	if p := c.poller; p != nil {
		c.poller = nil
		p.replace(c.generation)
	}
	oneproc.Leave()
}

// SetNonblocking sets whether Read returns ErrWouldBlock instead of blocking.
func (c *Conn) SetNonblocking(yes bool) { c.nonblocking = yes }

// Read implements net.Conn.
func (c *Conn) Read(b []byte) (int, error) {
	for {
		c.ackEvents()
		if c.bounded.Load() {
			if err := c.checkOpen(&c.readDeadline); err != nil {
				return 0, err
			}
		}

		if c.received != nil {
			return c.readReceived(b), nil
		}

		if !c.drained {
			switch n, errno := transfer(unix.SYS_RECVFROM, c.fd, b); {
			case errno == unix.EAGAIN:
				c.drained = true
			case errno != 0:
				return 0, os.NewSyscallError("read", errno)
			case n == 0 && len(b) > 0:
				return 0, io.EOF
			default:
				c.drained = n < len(b) && !c.peerClosed.Load()
				return n, nil
			}
		}

		if c.nonblocking {
			return 0, ErrWouldBlock
		}
		if err := c.Await(); err != nil {
			return 0, err
		}
	}
}

// Await blocks until the socket may be readable or the read deadline expires.
func (c *Conn) Await() error {
	c.ackEvents()
	if !c.consumed() {
		return nil
	}
	return c.await(&c.readDeadline, func() bool { return c.state.Load() == notified })
}

// Send writes as much of b as the socket accepts without blocking, and returns the rest.
func (c *Conn) Send(b []byte) (rest []byte, err error) {
	n, errno := transfer(unix.SYS_SENDTO, c.fd, b)
	if errno != 0 && errno != unix.EAGAIN {
		return b, os.NewSyscallError("write", errno)
	}
	return b[n:], nil
}

// Write implements net.Conn.
func (c *Conn) Write(b []byte) (int, error) {
	rest := b
	for {
		if err := c.checkOpen(&c.writeDeadline); err != nil {
			return len(b) - len(rest), err
		}

		var err error
		if rest, err = c.Send(rest); len(rest) == 0 || err != nil {
			return len(b) - len(rest), err
		}
		if err := c.awaitOutput(); err != nil {
			return len(b) - len(rest), err
		}
	}
}

// InterruptWrites makes current and future writes fail instead of blocking. Writes that can complete immediately
// still succeed. It may be called from any goroutine.
func (c *Conn) InterruptWrites() {
	c.writesInterrupted.Store(true)
	c.Wake()
}

// transfer makes one recvfrom or sendto system call; these are cheaper than read and write. It uses a raw system
// call to avoid the cost of notifying the Go scheduler. That is safe because the socket is nonblocking.
func transfer(trap uintptr, fd int, b []byte) (n int, errno syscall.Errno) {
	if len(b) == 0 {
		return 0, 0
	}

	for {
		n, _, errno := syscall.RawSyscall6(trap, uintptr(fd), uintptr(unsafe.Pointer(&b[0])),
			uintptr(len(b)), unix.MSG_NOSIGNAL, 0, 0)
		switch errno {
		case 0:
			return int(n), 0
		case unix.EINTR:
		default:
			return 0, errno
		}
	}
}

// await blocks until the given condition is true, the deadline expires or the connection is closed. It checks the
// condition again after each event on the connection.
func (c *Conn) await(until *deadline, ready func() bool) error {
	c.HandOff()
	w := c.waiter.Load()
	if w == nil {
		made := make(chan struct{}, 1)
		w = &made
		c.waiter.Store(w)
	}

	// A concurrent call of c.notify cannot be missed. An event is recorded before c.notify loads c.waiter, and this
	// method stores c.waiter before it calls ready. So either ready sees the event, or c.notify wakes this
	// goroutine.
	for !ready() {
		c.mu.Lock()
		closed := c.closed
		end := *until
		c.mu.Unlock()

		if closed {
			return net.ErrClosed
		}
		if end == 0 {
			<-*w
			continue
		}

		left := end.left()
		if left <= 0 {
			return os.ErrDeadlineExceeded
		}

		timer := time.NewTimer(left)
		select {
		case <-*w:
		case <-timer.C:
		}

		timer.Stop()
	}

	return nil
}

// checkOpen returns an error if the connection is closed or the given deadline has expired.
func (c *Conn) checkOpen(until *deadline) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch {
	case c.closed:
		return net.ErrClosed
	case *until != 0 && until.left() <= 0:
		return os.ErrDeadlineExceeded
	}

	return nil
}

// SetReadDeadline implements net.Conn. It may be called from any goroutine. A nonzero deadline also wakes a
// connection that is waiting in the event loop, so that an expired deadline takes effect immediately.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	c.readDeadline = deadlineAt(t)
	c.bounded.Store(!t.IsZero() || c.closed)
	c.mu.Unlock()

	if !t.IsZero() {
		c.Wake()
	}

	return nil
}

// SetWriteDeadline implements net.Conn. Only the goroutine that is serving the connection may call it.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	c.writeDeadline = deadlineAt(t)
	c.mu.Unlock()
	return nil
}

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	_ = c.SetWriteDeadline(t)
	return c.SetReadDeadline(t)
}

// Close shuts down the socket in both directions. It may be called from any goroutine. The file descriptor stays
// open until Release.
func (c *Conn) Close() error {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return net.ErrClosed
	}

	c.closed = true
	c.bounded.Store(true)
	_ = unix.Shutdown(c.fd, unix.SHUT_RDWR) // fails if the client has already disconnected
	c.mu.Unlock()

	c.Wake()
	return nil
}

// Release closes the file descriptor. Only the goroutine that is serving the connection may call it, and the
// connection must not be used afterward.
func (c *Conn) Release() {
	c.mu.Lock()
	defer c.mu.Unlock()

	if !c.released {
		c.closed = true
		c.released = true
		c.bounded.Store(true)
		conns.remove(c)
		_ = unix.Close(c.fd)
	}
}

// CloseWrite shuts down the writing side of the socket.
func (c *Conn) CloseWrite() error {
	return os.NewSyscallError("shutdown", unix.Shutdown(c.fd, unix.SHUT_WR))
}

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

// SyscallConn implements syscall.Conn. The result supports only Control, which may be called from any goroutine.
func (c *Conn) SyscallConn() (syscall.RawConn, error) { return rawConn{c}, nil }

type rawConn struct{ c *Conn }

func (r rawConn) Control(f func(fd uintptr)) error {
	r.c.mu.Lock()
	defer r.c.mu.Unlock()

	if r.c.released {
		return net.ErrClosed
	}

	f(uintptr(r.c.fd))
	return nil
}

func (rawConn) Read(func(uintptr) bool) error  { return syscall.EINVAL }
func (rawConn) Write(func(uintptr) bool) error { return syscall.EINVAL }
