package loopback

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// socket holds the kernel's information about one end of a connection.
type socket struct {
	state uint8
	uid   uint32
	inode uint32 // 0 if no process has the socket open
}

// socketOwner returns the OS user who owns the TCP socket with the given local and remote addresses.
//
// A socket that is closed or not yet accepted belongs to no process, and the kernel reports root as its owner. If
// the socket is closed or accepted during a lookup, the result may be inconsistent. socketOwner therefore looks the
// socket up twice and requires identical results.
func socketOwner(end, other netip.AddrPort, beforeScan func() error) (u User, known bool, err error) {
	s, err := lookup(end, other, beforeScan)
	if err == nil && s == (socket{}) {
		return 0, false, errNotListed
	}
	if err != nil || s.state != stateEstablished || s.inode == 0 {
		return 0, false, err
	}

	again, err := lookup(end, other, beforeScan)
	if err != nil || again != s {
		return 0, false, err
	}
	if err := checkMapped(s.uid); err != nil {
		return 0, false, err
	}

	return User(s.uid), true, nil
}

// lookup returns the kernel's information about a socket, or the zero value if the socket does not exist.
func lookup(end, other netip.AddrPort, beforeScan func() error) (socket, error) {
	if s, err := lookupDiag(end, other); err == nil {
		return s, nil
	}

	// Either the connection does not exist, or the kernel or a sandbox does not support sock_diag.
	if err := beforeScan(); err != nil {
		return socket{}, err
	}

	return lookupProc(end, other)
}

// stateEstablished is TCP_ESTABLISHED: neither side has closed the connection.
const stateEstablished = 1

// lookupProc searches for a connection in /proc/net/tcp and /proc/net/tcp6.
func lookupProc(end, other netip.AddrPort) (s socket, err error) {
	files := []string{"/proc/net/tcp6"}
	if end.Addr().Is4() {
		files = []string{"/proc/net/tcp", "/proc/net/tcp6"} // an IPv6 socket can carry an IPv4 connection
	}

	for _, file := range files {
		table, err := os.ReadFile(file)
		if errors.Is(err, os.ErrNotExist) {
			continue // the system has no IPv6 support, or hides the tables
		}
		if err != nil {
			return s, err
		}
		if s, ok := findInTable(string(table), end, other); ok {
			return s, nil
		}
	}

	return s, nil
}

// findInTable searches for a connection in a table with the format of /proc/net/tcp. See proc(5).
func findInTable(table string, end, other netip.AddrPort) (s socket, ok bool) {
	for line := range strings.Lines(table) {
		f := strings.Fields(line)
		if len(f) < 10 || !matchesAddr(f[1], end) || !matchesAddr(f[2], other) {
			continue
		}

		state, err1 := strconv.ParseUint(f[3], 16, 8)
		uid, err2 := strconv.ParseUint(f[7], 10, 32)

		inode, err3 := strconv.ParseUint(f[9], 10, 32)
		if errors.Join(err1, err2, err3) == nil {
			return socket{uint8(state), uint32(uid), uint32(inode)}, true
		}
	}

	return s, false
}

// matchesAddr reports whether a field such as "0100007F:15E1" denotes the given address and port. The field holds
// the address as hexadecimal 32-bit words in host byte order.
func matchesAddr(field string, end netip.AddrPort) bool {
	address, port, _ := strings.Cut(field, ":")
	if n, err := strconv.ParseUint(port, 16, 16); err != nil || uint16(n) != end.Port() {
		return false
	}

	var b []byte
	for ; len(address) >= 8; address = address[8:] {
		word, err := strconv.ParseUint(address[:8], 16, 32)
		if err != nil {
			return false
		}
		b = binary.NativeEndian.AppendUint32(b, uint32(word))
	}

	a, ok := netip.AddrFromSlice(b)
	return ok && a.Unmap() == end.Addr()
}

// checkMapped returns an error if uid could stand for more than one user.
//
// The kernel reports all users from outside this process's user namespace as a single "overflow UID", usually that
// of "nobody". For example, a container that shares the host's network sees the host's users that way. The overflow
// UID is therefore accepted only if outside users cannot connect, which is the case if this process's user
// namespace owns its network namespace.
func checkMapped(uid uint32) error {
	overflow, err := overflowUID.get()
	if err != nil || uint64(uid) != overflow {
		return err
	}

	network, err := os.Open("/proc/self/ns/net")
	if err != nil {
		return err
	}
	defer network.Close()

	owner, err := unix.IoctlRetInt(int(network.Fd()), unix.NS_GET_USERNS)
	if err != nil {
		return errOutsider // the ioctl fails if an ancestor user namespace owns the network namespace
	}

	return unix.Close(owner)
}

// established reports whether neither side has closed the connection.
func established(conn syscall.Conn) (open bool, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return false, err
	}

	var failed error
	err = raw.Control(func(fd uintptr) {
		var info *unix.TCPInfo
		info, failed = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if failed == nil {
			open = info.State == stateEstablished
		}
	})

	return open, errors.Join(err, failed)
}
