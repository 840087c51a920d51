package eventloop

import (
	"errors"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// SetPeerTimeout sets how long a write may block while the client's host is unreachable. The timeout does not apply
// if the host is reachable but the client is not reading. As in PostgreSQL, such a write blocks indefinitely. If d
// is zero, only the kernel's TCP timeouts apply.
func (c *Conn) SetPeerTimeout(d time.Duration) { c.peerTimeout = d }

// awaitOutput blocks until the socket is writable.
func (c *Conn) awaitOutput() error {
	c.writable.Store(false)

	// epoll reports an event immediately if the socket is already writable
	if err := c.control(unix.EPOLL_CTL_MOD, input|unix.EPOLLOUT); err != nil {
		return os.NewSyscallError("epoll_ctl", err)
	}

	// cannot fail, because the same operation succeeded above
	defer func() { _ = c.control(unix.EPOLL_CTL_MOD, input) }()

	ready := func() bool { return c.writable.Load() || c.writesInterrupted.Load() }
	var err error
	if c.peerTimeout > 0 && c.writeDeadline == 0 {
		err = c.awaitReader(ready)
	} else {
		err = c.await(&c.writeDeadline, ready)
	}

	if err == nil && !c.writable.Load() {
		err = os.ErrDeadlineExceeded
	}

	return err
}

// awaitReader blocks until the given condition is true, or until the client's host becomes unreachable. It disables
// TCP_USER_TIMEOUT while it waits. With that option set, Linux would also drop a client that is reachable but is
// not reading.
func (c *Conn) awaitReader(ready func() bool) error {
	if _, tcp := c.remote.(*net.TCPAddr); tcp {
		if set, err := unix.GetsockoptInt(c.fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT); err == nil && set > 0 {
			_ = unix.SetsockoptInt(c.fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 0)
			defer func() { _ = unix.SetsockoptInt(c.fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, set) }()
		}
	}

	for {
		until := deadlineAt(time.Now().Add(c.peerTimeout / 4))
		if err := c.await(&until, ready); !errors.Is(err, os.ErrDeadlineExceeded) || c.peerUnreachable() {
			return err
		}
	}
}

// peerUnreachable reports whether the client's host has acknowledged nothing for peerTimeout. A client that has
// merely stopped reading does not count, because its host still acknowledges zero-window probes.
func (c *Conn) peerUnreachable() bool {
	if _, tcp := c.remote.(*net.TCPAddr); !tcp {
		return false
	}

	info, err := unix.GetsockoptTCPInfo(c.fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return true
	}

	unanswered := max(info.Probes, info.Retransmits)
	return unanswered > 1 && time.Duration(info.Last_ack_recv)*time.Millisecond >= c.peerTimeout
}
