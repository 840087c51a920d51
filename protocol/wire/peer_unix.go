//go:build unix

package wire

import "syscall"

// PeerGone reports whether the client has closed the connection. A long-running statement can use it to stop early.
// PeerGone consumes no input and makes one or two system calls. Except on Linux and macOS, unread input (such
// as a Terminate message) can hide the disconnect.
func (c *Conn) PeerGone() bool {
	sc, ok := c.net.(syscall.Conn)
	if !ok {
		return false
	}

	raw, err := sc.SyscallConn()
	if err != nil {
		return true
	}

	gone := false
	var one [1]byte
	err = raw.Control(func(fd uintptr) {
		gone = hungUp(fd)
		if gone || c.tls != nil {
			return
		}

		n, _, err := syscall.Recvfrom(int(fd), one[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
		switch err {
		case nil:
			gone = n == 0
		case syscall.EAGAIN, syscall.EINTR:
		default:
			gone = true
		}
	})

	return gone || err != nil
}

// PeerHasInput reports whether the socket has unread input. It makes one system call and may be called from any
// goroutine.
func (c *Conn) PeerHasInput() bool {
	sc, ok := c.net.(syscall.Conn)
	if !ok {
		return false
	}

	raw, err := sc.SyscallConn()
	if err != nil {
		return false
	}

	n := 0
	_ = raw.Control(func(fd uintptr) { // fails only if the connection is closed
		var one [1]byte
		n, _, _ = syscall.Recvfrom(int(fd), one[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
	})

	return n > 0
}
