package eventloop

import (
	"cmp"
	"net"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// listener is a listening TCP socket that is registered with the event loop. Accepted connections bypass the Go
// runtime's network poller.
type listener struct {
	socket *Conn
	busy   sync.Mutex // held during Accept and AcceptAll, so that only one goroutine uses the socket
}

// Listen moves a TCP listener to the event loop and closes l. The result implements Acceptor and has a SetDeadline
// method. If l is not a TCP listener or cannot be registered, Listen returns l unchanged.
func Listen(l net.Listener) net.Listener {
	tcp, ok := l.(*net.TCPListener)
	if !ok {
		return l
	}

	socket := adopt(tcp, l.Addr(), nil)
	if socket == nil {
		return l
	}

	_ = l.Close()
	_ = unix.SetsockoptInt(socket.fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1) // inherited by accepted connections
	return &listener{socket: socket}
}

// tryAccept accepts a connection without blocking. It returns ErrWouldBlock if none is pending.
func (l *listener) tryAccept() (*Conn, error) {
	s := l.socket
	s.ackEvents()
	if err := s.checkOpen(&s.readDeadline); err != nil {
		return nil, err
	}

	fd, remote, err := syscall.Accept4(s.fd, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
	for err == unix.EINTR || err == unix.ECONNABORTED {
		fd, remote, err = syscall.Accept4(s.fd, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
	}

	s.drained = err == unix.EAGAIN
	if s.drained {
		return nil, ErrWouldBlock
	}
	if err != nil {
		return nil, cmp.Or(s.checkOpen(&s.readDeadline), os.NewSyscallError("accept4", err))
	}

	local := s.local
	if local.(*net.TCPAddr).IP.IsUnspecified() {
		if a, err := syscall.Getsockname(fd); err == nil {
			local = tcpAddr(a)
		}
	}

	if c := register(fd, local, tcpAddr(remote)); c != nil {
		return c, nil
	}

	return nil, os.NewSyscallError("epoll_ctl", unix.ENOMEM)
}

func tcpAddr(a syscall.Sockaddr) *net.TCPAddr {
	if v4, ok := a.(*syscall.SockaddrInet4); ok {
		return &net.TCPAddr{IP: v4.Addr[:], Port: v4.Port}
	}

	v6 := a.(*syscall.SockaddrInet6)
	addr := &net.TCPAddr{IP: v6.Addr[:], Port: v6.Port}
	if v6.ZoneId != 0 {
		addr.Zone = strconv.Itoa(int(v6.ZoneId))
		if link, err := net.InterfaceByIndex(int(v6.ZoneId)); err == nil {
			addr.Zone = link.Name
		}
	}

	return addr
}

// acceptBurst limits the consecutive connections that are accepted on the event loop's goroutine. After that many,
// another goroutine takes over the polling, so that a flood of new clients cannot stall existing ones.
const acceptBurst = 16

// AcceptAll implements Acceptor.
func (l *listener) AcceptAll(accepted func(net.Conn) error) error {
	l.busy.Lock()
	defer l.busy.Unlock()

	failed := make(chan error, 1)
	var serve func()
	serve = func() {
		for n := 0; ; n++ {
			if n == acceptBurst {
				l.socket.HandOff()
			}

			c, err := l.tryAccept()
			if err == nil {
				err = accepted(c)
			}

			switch {
			case err == nil:
			case err != ErrWouldBlock:
				// The caller of AcceptAll takes the socket back, so this poller is no longer serving it.
				l.socket.poller = nil
				failed <- err
				return
			case l.socket.Disown(serve):
				return
			}
		}
	}

	serve()
	return <-failed
}

// Accept implements net.Listener. It returns a *Conn.
func (l *listener) Accept() (net.Conn, error) {
	l.busy.Lock()
	defer l.busy.Unlock()

	for {
		c, err := l.tryAccept()
		if err == nil {
			return c, nil
		}
		if err == ErrWouldBlock {
			err = l.socket.Await()
		}
		if err != nil {
			return nil, err
		}
	}
}

// SetDeadline sets the time at which accepting fails with os.ErrDeadlineExceeded. AcceptAll has no timer, and
// checks the deadline only when it is woken. To stop AcceptAll reliably, pass a time in the past.
func (l *listener) SetDeadline(t time.Time) error { return l.socket.SetReadDeadline(t) }

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return l.socket.local }

// Close implements net.Listener. The port stops accepting connections immediately, but Close does not wait for
// Accept or AcceptAll to return.
func (l *listener) Close() error {
	err := l.socket.Close()
	release := func() {
		l.socket.Release()
		l.busy.Unlock()
	}
	if l.busy.TryLock() {
		release()
	} else {
		go func() {
			l.busy.Lock()
			release()
		}()
	}

	return err
}
