//go:build !linux

package peer

import "net"

// withRawCalls returns conn unchanged on this system.
func withRawCalls(conn net.Conn) net.Conn { return conn }
