package loopback

import (
	"errors"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"
)

// socketOwner returns the OS user who owns the TCP socket with the given local and remote addresses. Recent
// versions of macOS list only the calling user's connections, which is enough to recognize that user.
func socketOwner(end, other netip.AddrPort) (User, bool, error) {
	list, err := unix.SysctlRaw("net.inet.tcp.pcblist_n")
	if err != nil {
		return 0, false, err
	}
	return findInList(list, end, other)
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
