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
)

// Conn is a socket whose events go to the leaders. It is a net.Conn, but for one thing: only its
// owner may read and write, and the descriptor is open until the owner calls Release.
type Conn struct {
	fd            int
	local, remote net.Addr

	state atomic.Int32
	// ended tells that the client has closed its side: then a short read is not the last one.
	ended    atomic.Bool
	writable atomic.Bool // there was an event for writing since writes were last refused
	bounded  atomic.Bool // reading has a deadline, or the connection is closed
	hurried  atomic.Bool // see Hurry
	waiter   atomic.Pointer[chan struct{}]

	// These fields are the owner's.
	leads     *leader       // the leader that the owner is; nil: an ordinary goroutine
	turn      uint64        // of the leader, for this connection
	serve     func()        // what Back was given
	unsent    string        // see Unsent
	patience  time.Duration // see SetPatience
	drained   bool          // the last read has left nothing behind
	impatient bool          // see Impatient

	mu                      sync.Mutex
	closed, released        bool
	readUntil, writtenUntil deadline
}

// These are the values of Conn.state.
const (
	owned    int32 = iota // it has an owner
	notified              // it has an owner, and there was an event since the owner last looked
	waiting               // it has none: the next event finds it one
)

// errNothing is the error of an impatient Read. TLS goes on reading after it, since it is temporary.
type errNothing struct{}

func (errNothing) Error() string   { return "nothing has arrived" }
func (errNothing) Timeout() bool   { return false }
func (errNothing) Temporary() bool { return true }

// ErrNothing is what Read returns instead of waiting, see Impatient.
var ErrNothing net.Error = errNothing{}

// Adopt takes a connection over: the caller owns the Conn, and must not use conn any more. It returns nil if
// conn is no socket, or the system refuses.
func Adopt(conn net.Conn) *Conn {
	switch conn := conn.(type) {
	case *Conn:
		return conn
	case *net.TCPConn, *net.UnixConn:
		if c := adopt(conn.(syscall.Conn), conn.LocalAddr(), conn.RemoteAddr()); c != nil {
			_ = conn.Close() // the socket stays open by the other descriptor
			return c
		}
	}
	return nil
}

// adopt registers a second descriptor for a socket, since the first can't leave Go's poller.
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

// register has the events of a descriptor go to the leaders. If the system refuses, it closes the descriptor
// and returns nil.
func register(fd int, local, remote net.Addr) *Conn {
	c := &Conn{fd: fd, local: local, remote: remote, drained: true} // input that is there already makes an event
	if conns.add(c) {
		if c.control(unix.EPOLL_CTL_ADD, input) == nil {
			return c
		}
		conns.remove(c)
	}
	_ = unix.Close(fd)
	return nil
}

// input are the events that a connection is always registered for. Output is added only while
// somebody waits for it: a Unix socket reports it each time that the client reads.
const input = unix.EPOLLIN | unix.EPOLLRDHUP | unix.EPOLLET

func (c *Conn) control(op int, events uint32) error {
	return unix.EpollCtl(epoll, op, c.fd, &unix.EpollEvent{Events: events, Fd: int32(c.fd)})
}

// event notes an event. It returns true if the connection had no owner: then the caller is the new
// one, and has to serve it.
func (c *Conn) event(events uint32) (mine bool) {
	if events&(unix.EPOLLRDHUP|unix.EPOLLHUP|unix.EPOLLERR) != 0 {
		c.ended.Store(true)
	}
	if events&^unix.EPOLLIN != 0 {
		c.writable.Store(true)
	}
	return c.stir()
}

// stir makes the owner look again at what it waits for. If there is none, it returns true, and the
// caller is the new one.
func (c *Conn) stir() (mine bool) {
	for {
		switch c.state.Load() {
		case waiting:
			if c.state.CompareAndSwap(waiting, owned) {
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

// Wake has the connection served as if there were input. Any goroutine may call it, and it never
// waits.
func (c *Conn) Wake() {
	if c.stir() {
		go c.serve()
	}
}

// Back gives the connection back. From then on serve is called when there is input, or by Wake. It
// returns false if there may be more input already; then the caller still owns the connection, and
// has to read again.
func (c *Conn) Back(serve func()) bool {
	if !c.drained {
		return false
	}
	c.serve, c.leads = serve, nil
	if c.waiter.Load() != nil {
		c.waiter.Store(nil)
	}
	if c.state.CompareAndSwap(owned, waiting) {
		return true
	}
	c.look()
	return false
}

// Borrow runs f if the connection has no owner at the moment, and tells whether it has. Nobody serves the
// connection meanwhile.
func (c *Conn) Borrow(f func()) bool {
	if !c.state.CompareAndSwap(waiting, owned) {
		return false
	}
	f()
	if !c.state.CompareAndSwap(owned, waiting) {
		c.look()
		go c.serve()
	}
	return true
}

// look takes note of events: there may be something to read. Whatever else a Wake may have meant must be asked
// afterwards, or it is lost.
func (c *Conn) look() {
	if c.state.Load() == notified {
		c.state.Store(owned)
		c.drained = false
	}
}

// PassOn must be called before the owner waits for something, or computes for long: then it can't
// lead any more.
func (c *Conn) PassOn() {
	if l := c.leads; l != nil {
		c.leads = nil
		l.replace(c.turn)
	}
}

// Impatient makes Read return ErrNothing instead of waiting.
func (c *Conn) Impatient(yes bool) { c.impatient = yes }

// Read implements net.Conn.
func (c *Conn) Read(b []byte) (int, error) {
	for {
		c.look()
		if c.bounded.Load() {
			if err := c.over(&c.readUntil); err != nil {
				return 0, err
			}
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
				c.drained = n < len(b) && !c.ended.Load()
				return n, nil
			}
		}
		if c.impatient {
			return 0, ErrNothing
		}
		if err := c.Await(); err != nil {
			return 0, err
		}
	}
}

// Await waits until Read has something to return.
func (c *Conn) Await() error {
	if c.look(); !c.drained {
		return nil
	}
	return c.await(&c.readUntil, func() bool { return c.state.Load() == notified })
}

// Send writes as much as the socket takes without waiting, and returns the rest.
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
		if err := c.over(&c.writtenUntil); err != nil {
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

// Hurry makes writes fail that would have to wait for the client, now and later. Others go on to work. Any
// goroutine may call it.
func (c *Conn) Hurry() {
	c.hurried.Store(true)
	c.Wake()
}

// transfer reads or writes once. The socket never blocks, so Go's scheduler need not know of the
// system call, which saves a good part of its time. The calls for sockets are shorter than read and write.
func transfer(trap uintptr, fd int, b []byte) (n int, errno syscall.Errno) {
	if len(b) == 0 {
		return 0, 0
	}
	for {
		n, _, errno := syscall.RawSyscall6(trap, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), unix.MSG_NOSIGNAL, 0, 0)
		switch errno {
		case 0:
			return int(n), 0
		case unix.EINTR:
		default:
			return 0, errno
		}
	}
}

// await waits until there is what the owner waits for, which stir announces, or until the deadline.
func (c *Conn) await(until *deadline, there func() bool) error {
	c.PassOn()
	w := c.waiter.Load()
	if w == nil {
		made := make(chan struct{}, 1)
		w = &made
		c.waiter.Store(w)
	}
	for !there() { // the look comes after waiter is set: stir does it the other way round
		c.mu.Lock()
		closed, end := c.closed, *until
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

// over tells why reading or writing has ended, nil if it has not.
func (c *Conn) over(until *deadline) error {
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

// SetReadDeadline implements net.Conn. Any goroutine may call it. A time that has passed also wakes
// a connection without an owner.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	c.readUntil = deadlineAt(t)
	c.bounded.Store(!t.IsZero() || c.closed)
	c.mu.Unlock()
	if !t.IsZero() {
		c.Wake()
	}
	return nil
}

// SetWriteDeadline implements net.Conn. Only the owner may call it.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	c.writtenUntil = deadlineAt(t)
	c.mu.Unlock()
	return nil
}

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	_ = c.SetWriteDeadline(t)
	return c.SetReadDeadline(t)
}

// Close ends all traffic. Any goroutine may call it. The descriptor stays open until Release.
func (c *Conn) Close() error {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return net.ErrClosed
	}
	c.closed = true
	c.bounded.Store(true)
	_ = unix.Shutdown(c.fd, unix.SHUT_RDWR) // fails if the client has ended the connection
	c.mu.Unlock()
	c.Wake()
	return nil
}

// Release closes the descriptor. The owner calls it, and does not use the connection any more.
func (c *Conn) Release() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.released {
		c.closed, c.released = true, true
		c.bounded.Store(true)
		conns.remove(c)
		_ = unix.Close(c.fd)
	}
}

// CloseWrite tells the client that nothing more will come.
func (c *Conn) CloseWrite() error {
	return os.NewSyscallError("shutdown", unix.Shutdown(c.fd, unix.SHUT_WR))
}

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

// SyscallConn implements syscall.Conn, for questions to the system. Any goroutine may ask.
func (c *Conn) SyscallConn() (syscall.RawConn, error) { return questions{c}, nil }

type questions struct{ c *Conn }

func (q questions) Control(f func(fd uintptr)) error {
	q.c.mu.Lock()
	defer q.c.mu.Unlock()
	if q.c.released {
		return net.ErrClosed
	}
	f(uintptr(q.c.fd))
	return nil
}

func (questions) Read(func(uintptr) bool) error  { return syscall.EINVAL }
func (questions) Write(func(uintptr) bool) error { return syscall.EINVAL }
