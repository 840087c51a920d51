package loopback

import (
	"errors"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"
)

// socketOwner returns the OS user who owns the TCP socket with the given local and remote addresses. Unless the
// caller is root, macOS 27 lists only the calling process's sockets, and some earlier versions only the calling user's.
func socketOwner(end, other netip.AddrPort, beforeScan func() error) (User, bool, error) {
	if err := beforeScan(); err != nil {
		return 0, false, err
	}

	list, err := unix.SysctlRaw("net.inet.tcp.pcblist_n")
	if err != nil {
		return 0, false, err
	}

	u, known, err := findInList(list, end, other)
	if err == nil && !known {
		return 0, false, errNotListed
	}

	return u, known, err
}

// stateEstablished is TCPS_ESTABLISHED.
const stateEstablished = 4

// established reports whether neither side has closed the connection.
func established(conn syscall.Conn) (open bool, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return false, err
	}

	var failed error
	err = raw.Control(func(fd uintptr) {
		var info *unix.TCPConnectionInfo
		info, failed = unix.GetsockoptTCPConnectionInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_CONNECTION_INFO)
		if failed == nil {
			open = info.State == stateEstablished
		}
	})

	return open, errors.Join(err, failed)
}
