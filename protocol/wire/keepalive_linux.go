package wire

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// setKeepAlive sets the keepalive options of a TCP connection one at a time, so that a value that the kernel
// rejects does not affect the others. userTimeout limits how long sent data may remain unacknowledged.
func setKeepAlive(conn net.Conn, k net.KeepAliveConfig, userTimeout time.Duration) {
	sc, ok := conn.(syscall.Conn)
	if !ok {
		return
	}

	raw, err := sc.SyscallConn()
	if err != nil {
		return
	}

	seconds := func(d time.Duration) int { return int((d + time.Second - 1) / time.Second) }
	_ = raw.Control(func(fd uintptr) {
		for _, o := range []struct{ level, name, value int }{
			{unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1},
			{unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, seconds(k.Idle)},
			{unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, seconds(k.Interval)},
			{unix.IPPROTO_TCP, unix.TCP_KEEPCNT, k.Count},
			{unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(userTimeout.Milliseconds())},
		} {
			_ = unix.SetsockoptInt(int(fd), o.level, o.name, o.value)
		}
	})
}
