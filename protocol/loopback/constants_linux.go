package loopback

import (
	"os"
	"strconv"
	"strings"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// constant is a number that the kernel reports, and that does not change while the process runs. Unlike
// sync.OnceValues, it does not remember an error, which may be only a shortage of file descriptors.
type constant struct {
	read  func() (uint64, error)
	known atomic.Pointer[uint64]
}

func (c *constant) get() (uint64, error) {
	if n := c.known.Load(); n != nil {
		return *n, nil
	}

	n, err := c.read()
	if err == nil {
		c.known.Store(&n)
	}

	return n, err
}

// overflowUID is the UID that the kernel reports for all users from outside this process's user namespace.
var overflowUID = constant{read: func() (uint64, error) {
	b, err := os.ReadFile("/proc/sys/kernel/overflowuid")
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(strings.TrimSpace(string(b)), 10, 32)
}}

// ownNetwork is the cookie that identifies this process's network namespace.
var ownNetwork = constant{read: func() (uint64, error) {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	defer unix.Close(fd)

	return unix.GetsockoptUint64(fd, unix.SOL_SOCKET, unix.SO_NETNS_COOKIE)
}}
