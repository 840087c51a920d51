//go:build !linux

package wire

import (
	"net"
	"time"
)

// setKeepAlive sets the keepalive options of a TCP connection. It ignores the user timeout, because these platforms
// have no TCP_USER_TIMEOUT; the operating system's own limit applies.
func setKeepAlive(conn net.Conn, k net.KeepAliveConfig, _ time.Duration) {
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(k)
	}
}
