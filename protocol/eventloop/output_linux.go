package eventloop

import (
	"errors"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// SetPatience tells how long a write waits for a client whose machine does not answer any more. One that
// answers, but whose program does not read, has all the time that it wants, as with PostgreSQL. Zero leaves
// both to the system.
func (c *Conn) SetPatience(d time.Duration) { c.patience = d }

// awaitOutput waits until the socket takes more.
func (c *Conn) awaitOutput() error {
	c.writable.Store(false)
	if err := c.control(unix.EPOLL_CTL_MOD, input|unix.EPOLLOUT); err != nil { // if there is room, the event comes at once
		return os.NewSyscallError("epoll_ctl", err)
	}
	defer func() { _ = c.control(unix.EPOLL_CTL_MOD, input) }() // can't fail after the first call
	there := func() bool { return c.writable.Load() || c.hurried.Load() }
	var err error
	if c.patience > 0 && c.writtenUntil == 0 {
		err = c.awaitReader(there)
	} else {
		err = c.await(&c.writtenUntil, there)
	}
	if err == nil && !c.writable.Load() {
		err = os.ErrDeadlineExceeded
	}
	return err
}

// awaitReader waits as long as the client's machine answers. With a user timeout Linux would end the connection
// even if it does.
func (c *Conn) awaitReader(there func() bool) error {
	if _, tcp := c.remote.(*net.TCPAddr); tcp {
		if set, err := unix.GetsockoptInt(c.fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT); err == nil && set > 0 {
			_ = unix.SetsockoptInt(c.fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 0)
			defer func() { _ = unix.SetsockoptInt(c.fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, set) }()
		}
	}
	for {
		until := deadlineAt(time.Now().Add(c.patience / 4))
		if err := c.await(&until, there); !errors.Is(err, os.ErrDeadlineExceeded) || c.vanished() {
			return err
		}
	}
}

// vanished tells whether the client's machine has answered nothing for as long as patience. Its program may
// have stopped to read: then Linux asks now and then whether there is room, and is answered.
func (c *Conn) vanished() bool {
	if _, tcp := c.remote.(*net.TCPAddr); !tcp {
		return false
	}
	info, err := unix.GetsockoptTCPInfo(c.fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return true
	}
	unanswered := max(info.Probes, info.Retransmits)
	return unanswered > 1 && time.Duration(info.Last_ack_recv)*time.Millisecond >= c.patience
}
