package load

import (
	"errors"
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// loop waits for replies during one run. Its frequent system calls bypass Go's scheduler, which would otherwise wake
// other threads that compete with the server.
type loop struct {
	epoll       int
	timer       int     // A timerfd, because epoll's own timeout counts whole milliseconds.
	conns       []*conn // Indexed by the data of an epoll event.
	events      [256]unix.EpollEvent
	repeatUntil time.Time // Until this time, each completed call begins another.
}

// timerEvent is the data of the timer's epoll events.
const timerEvent = -1

func newLoop(pools []*Pool, tallies []*Tally) (*loop, error) {
	epoll, errEpoll := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	timer, errTimer := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_CLOEXEC)
	l := &loop{epoll: epoll, timer: timer}

	// The timer is edge-triggered, so that it need not be read.
	err := errors.Join(errEpoll, errTimer, l.watch(timer, unix.EPOLLIN|unix.EPOLLET, timerEvent))
	for i, p := range pools {
		p.tally = tallies[i]
		for _, c := range p.conns {
			err = errors.Join(err, l.watch(c.fd, unix.EPOLLIN, len(l.conns)))
			l.conns = append(l.conns, c)
		}
	}

	if err != nil {
		l.close()
		return nil, fmt.Errorf("cannot set up epoll: %w", err)
	}

	return l, nil
}

func (l *loop) watch(fd int, events uint32, data int) error {
	return unix.EpollCtl(l.epoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: events, Fd: int32(data)})
}

func (l *loop) close() {
	_ = unix.Close(l.epoll)
	_ = unix.Close(l.timer)
}

// serveUntil handles replies until the given time.
func (l *loop) serveUntil(t time.Time) error {
	left := time.Until(t)
	if left <= 0 {
		return l.poll(0)
	}

	err := unix.TimerfdSettime(l.timer, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(left))}, nil)
	for err == nil && time.Now().Before(t) {
		err = l.poll(time.Second)
	}

	return err
}

// drain handles replies until the pool has no call in progress.
func (l *loop) drain(p *Pool) error {
	deadline := time.Now().Add(max(time.Until(l.repeatUntil), 0) + replyTimeout)
	for len(p.free) < len(p.conns) {
		if err := l.poll(time.Second); err != nil {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("no reply within %v", replyTimeout)
		}
	}

	return nil
}

// poll waits for events once, and handles them.
func (l *loop) poll(timeout time.Duration) error {
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(l.epoll),
		uintptr(unsafe.Pointer(&l.events)), uintptr(len(l.events)),
		uintptr(timeout.Milliseconds()), 0, 0)
	if errno == unix.EINTR {
		return nil
	} else if errno != 0 {
		return fmt.Errorf("epoll_pwait: %w", errno)
	}

	for _, e := range l.events[:n] {
		if e.Fd == timerEvent {
			continue
		}

		c := l.conns[e.Fd]
		done, err := c.read()
		if err == nil && done {
			err = c.pool.complete(c, l.repeatUntil)
		}
		if err != nil {
			return err
		}
	}

	return nil
}

// read reads once, and reports whether that has completed the call.
func (c *conn) read() (done bool, err error) {
	if len(c.in) == cap(c.in) {
		c.in = append(c.in, 0)[:len(c.in)] // One message fills the buffer.
	}

	n, err := transfer(unix.SYS_READ, c.fd, c.in[len(c.in):cap(c.in)])
	if err != nil {
		return false, err
	}

	rest, done, err := c.receive(c.in[:len(c.in)+n], &c.out)
	if err != nil {
		return false, err
	}

	c.in = append(c.in[:0], rest...)
	return done, c.flush()
}

// flush sends the pending output. A request is much smaller than a socket's buffer, so the write need not block.
func (c *conn) flush() error {
	for b := c.out; len(b) > 0; {
		n, err := transfer(unix.SYS_WRITE, c.fd, b)
		if err != nil {
			return err
		}
		b = b[n:]
	}

	c.out = c.out[:0]
	return nil
}

// transfer makes one read or write system call.
func transfer(trap uintptr, fd int, b []byte) (int, error) {
	n, _, errno := unix.RawSyscall(trap, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
	switch {
	case errno != 0:
		return 0, fmt.Errorf("the connection failed: %w", errno)
	case n == 0:
		return 0, errors.New("the server closed the connection")
	}

	return int(n), nil
}
