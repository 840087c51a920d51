package loopback

import (
	"errors"
	"net"
	"syscall"
)

// peerOfUnix returns the user at the other end of a Unix socket.
func peerOfUnix(conn syscall.Conn) (u User, err error) {
	err = control(conn, func(fd int) (failed error) {
		u, failed = unixPeerUser(fd)
		return failed
	})
	return u, err
}

// SameNetwork returns nil if the peer of a Unix socket is in this process's network namespace, and so could also
// have connected over loopback TCP. Otherwise it returns an error. For example, the peer may be in a container that
// has its own network and reaches the socket through a shared directory.
func SameNetwork(conn net.Conn) error {
	socket, ok := conn.(syscall.Conn)
	if _, local := conn.LocalAddr().(*net.UnixAddr); !ok || !local {
		return ErrUnknown
	}
	return control(socket, sharesNetwork)
}

func control(conn syscall.Conn, f func(fd int) error) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return ErrClosed
	}

	var failed error
	if err := raw.Control(func(fd uintptr) { failed = f(int(fd)) }); err != nil {
		return ErrClosed
	}

	return failed
}

var errOtherNetwork = errors.New("the connection comes from a container or another network namespace")
