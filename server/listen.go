package server

import (
	"errors"
	"net"
	"strconv"
	"strings"
	"syscall"

	"seqd/protocol/eventloop"
)

// Listeners is the set of listeners of one server.
type Listeners []net.Listener

// Listen listens on all of the given TCP addresses. If one fails, it closes the others. The host "localhost" means
// both 127.0.0.1 and ::1, because clients may try either.
func Listen(addresses []string) (Listeners, error) {
	var all Listeners
	for _, address := range addresses {
		more, err := all.open(address)
		if err != nil {
			return nil, errors.Join(err, all.Close())
		}
		for _, l := range more {
			all = append(all, eventloop.Listen(l))
		}
	}

	return all, nil
}

// open returns the listeners that an address needs in addition to ls.
func (ls Listeners) open(address string) (Listeners, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if host == "localhost" {
		return ls.openLocalhost(port)
	}
	if ls.coversAddress(host, port) {
		return nil, nil
	}

	network := TCPNetwork(host)
	if network == "tcp" && ls.haveIPv4(port) {
		network = "tcp6" // IPv4 has its own listener, so make this one IPv6-only, as PostgreSQL does
	}

	l, err := net.Listen(network, address)
	if err != nil {
		return nil, err
	}

	return Listeners{l}, nil
}

// TCPNetwork returns the network name to pass to net.Listen for a host. It is "tcp4" for an IPv4 address. With
// "tcp", listening on 0.0.0.0 would also accept IPv6 connections, which the user's firewall rules may not block.
func TCPNetwork(host string) string {
	if net.ParseIP(host).To4() != nil {
		return "tcp4"
	}
	return "tcp"
}

// haveIPv4 reports whether ls is listening on port at any IPv4 address.
func (ls Listeners) haveIPv4(port string) bool {
	for _, l := range ls {
		if at, ok := l.Addr().(*net.TCPAddr); ok && at.IP.To4() != nil && strconv.Itoa(at.Port) == port {
			return true
		}
	}
	return false
}

// freePortTries is the number of attempts to find an ephemeral port that is free for both IPv4 and IPv6.
const freePortTries = 20

// openLocalhost is like openFamilies. For port 0, it retries if the assigned port is in use for the other family.
func (ls Listeners) openLocalhost(port string) (Listeners, error) {
	for try := 1; ; try++ {
		all, err := ls.openFamilies(port)
		if port != "0" || try == freePortTries || !errors.Is(err, syscall.EADDRINUSE) {
			return all, err
		}
	}
}

// openFamilies listens on port at both 127.0.0.1 and ::1. It succeeds if the machine supports at least one of them.
func (ls Listeners) openFamilies(port string) (Listeners, error) {
	var all Listeners
	var missing error
	covered := false
	for _, host := range []string{"127.0.0.1", "::1"} {
		if ls.coversAddress(host, port) {
			covered = true
			continue
		}

		l, err := net.Listen("tcp", net.JoinHostPort(host, port))
		switch {
		case err == nil:
			all = append(all, l)
			port = strconv.Itoa(l.Addr().(*net.TCPAddr).Port) // if port was 0, use the assigned port for both families
		case errors.Is(err, syscall.EADDRNOTAVAIL), errors.Is(err, syscall.EAFNOSUPPORT):
			missing = err
		default:
			return nil, errors.Join(err, all.Close())
		}
	}

	if covered || len(all) > 0 {
		return all, nil
	}

	return nil, missing
}

// coversAddress reports whether one of the listeners already accepts connections for an address, either directly or
// through a wildcard address. 0.0.0.0 covers all IPv4 addresses, and [::] or an empty host covers all addresses.
func (ls Listeners) coversAddress(host, port string) bool {
	ip := net.ParseIP(host)
	if host == "" {
		ip = net.IPv6unspecified
	}

	for _, l := range ls {
		at, ok := l.Addr().(*net.TCPAddr)
		if !ok || ip == nil || strconv.Itoa(at.Port) != port {
			continue
		}

		byWildcard := at.IP.Equal(net.IPv6unspecified) || (at.IP.Equal(net.IPv4zero) && ip.To4() != nil)
		if at.IP.Equal(ip) || byWildcard {
			return true
		}
	}

	return false
}

// Close closes all listeners.
func (ls Listeners) Close() error {
	errs := make([]error, len(ls))
	for i, l := range ls {
		errs[i] = l.Close()
	}
	return errors.Join(errs...)
}

// Addresses returns the listening addresses in the format that Listen accepts.
func (ls Listeners) Addresses() []string {
	all := make([]string, len(ls))
	for i, l := range ls {
		all[i] = l.Addr().String()
	}
	return all
}

// String returns the addresses as a comma-separated list.
func (ls Listeners) String() string { return strings.Join(ls.Addresses(), ", ") }
