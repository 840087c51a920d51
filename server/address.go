package server

import (
	"net"
	"net/netip"

	"seqd/protocol/wire"
)

// origin returns the client's address for log messages, or "[local]" for a Unix socket.
func origin(conn *wire.Conn) any {
	if _, ok := conn.RemoteAddr().(*net.UnixAddr); ok {
		return "[local]"
	}
	return conn.RemoteAddr()
}

// Address returns the IP address of a TCP endpoint, or the zero Addr for a Unix socket.
func Address(a net.Addr) netip.Addr {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.Addr{}
	}
	return tcp.AddrPort().Addr().Unmap()
}

// Network returns the address range that login rate limits treat as a single client. For IPv4, it is the address
// itself. For IPv6, it is the enclosing /64, because an ISP assigns at least a /64 to each customer.
func Network(addr netip.Addr) netip.Prefix {
	bits := addr.BitLen()
	if addr.Is6() {
		bits = 64
	}
	p, _ := addr.WithZone("").Prefix(bits) // an invalid address yields an invalid prefix
	return p
}
