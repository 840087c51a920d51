package nullserver

import (
	"encoding/binary"
	"net"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// serveEpoll serves all connections from one thread, with one read and one write per request.
func serveEpoll(l *net.TCPListener) error {
	f, err := l.File()
	if err != nil {
		return err
	}
	defer f.Close() // Keeps f alive. Otherwise the first garbage collection would close the descriptor.

	listener := int(f.Fd())
	if err := unix.SetNonblock(listener, true); err != nil { // A client can disconnect before it is accepted.
		return err
	}

	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return err
	}

	watch := func(fd int) error {
		return unix.EpollCtl(epoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)})
	}
	if err := watch(listener); err != nil {
		return err
	}

	runtime.LockOSThread()
	clients := map[int]*epollClient{}
	events := make([]unix.EpollEvent, 128)
	in := make([]byte, 64<<10)
	out := make([]byte, 0, 64<<10)
	for {
		n, _ := unix.EpollWait(epoll, events, -1)
		for _, e := range events[:max(n, 0)] {
			fd := int(e.Fd)
			if fd == listener {
				if conn, _, err := unix.Accept4(fd, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC); err == nil {
					_ = unix.SetsockoptInt(conn, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
					clients[conn] = &epollClient{fd: conn}
					if err := watch(conn); err != nil {
						return err
					}
				}
				continue
			}

			if !clients[fd].serve(in, out) {
				delete(clients, fd)
				_ = unix.Close(fd)
			}
		}
	}
}

type epollClient struct {
	fd      int
	greeted bool
	part    []byte // Start of an incomplete message.
}

// serve responds to the messages that have arrived. It returns false if the client has disconnected.
func (c *epollClient) serve(in, out []byte) bool {
	held := copy(in, c.part)
	n, errno := once(unix.SYS_READ, c.fd, in[held:])
	if errno == unix.EAGAIN {
		return true
	}
	if errno != 0 || n == 0 {
		return false
	}

	rest := in[:held+n]
	if !c.greeted {
		rest, out = c.greet(rest, out)
	}

	for c.greeted && len(rest) >= 5 {
		size := 1 + int(binary.BigEndian.Uint32(rest[1:]))
		if len(rest) < size {
			break
		}
		if rest[0] == 'X' {
			return false
		}

		out = answer(out, rest[0], rest[5:size])
		rest = rest[size:]
	}

	c.part = append(c.part[:0], rest...)
	for len(out) > 0 {
		n, errno := once(unix.SYS_WRITE, c.fd, out)
		if errno != 0 && errno != unix.EAGAIN { // On EAGAIN, spin until a slow reader catches up.
			return false
		}
		out = out[n:]
	}

	return len(c.part) < len(in)
}

// greet responds to startup packets.
func (c *epollClient) greet(in, out []byte) (rest, answers []byte) {
	for !c.greeted && len(in) >= 8 {
		size := int(binary.BigEndian.Uint32(in))
		if size < 8 || len(in) < size {
			break
		}

		if asksForEncryption(binary.BigEndian.Uint32(in[4:])) {
			out = append(out, 'N')
		} else {
			out = append(out, canned.hello...)
			c.greeted = true
		}

		in = in[size:]
	}

	return in, out
}

// once makes one read or write system call. It does not notify Go's scheduler, because the socket never blocks.
func once(trap uintptr, fd int, b []byte) (int, syscall.Errno) {
	n, _, errno := syscall.RawSyscall(trap, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), 0
}
