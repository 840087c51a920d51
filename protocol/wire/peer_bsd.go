//go:build unix && !linux

package wire

import "golang.org/x/sys/unix"

// hungUp reports whether the client has closed the connection, even if unread input remains. macOS has no POLLRDHUP,
// but reports POLLHUP to a reader as soon as the other side has closed.
func hungUp(fd uintptr) bool {
	fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
	n, err := unix.Poll(fds, 0)
	return err == nil && n > 0 && fds[0].Revents&unix.POLLHUP != 0
}
