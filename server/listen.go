package server

import (
	"errors"
	"net"
	"strconv"
	"strings"
	"syscall"

	"seqd/protocol/eventloop"
)

// Listeners are all that one server listens on.
type Listeners []net.Listener

// Listen opens TCP addresses: all of them, or none. The host localhost means 127.0.0.1 and
// ::1, since clients may try either.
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

func (ls Listeners) open(address string) (Listeners, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if host == "localhost" {
		return ls.openLocalhost(port)
	}
	if ls.have(host, port) {
		return nil, nil
	}
	network := TCPNetwork(host)
	if network == "tcp" && ls.haveIPv4(port) {
		network = "tcp6" // [::] beside them, as PostgreSQL has it
	}
	l, err := net.Listen(network, address)
	if err != nil {
		return nil, err
	}
	return Listeners{l}, nil
}

// TCPNetwork returns the network for package net on which to listen at a host. Go would open 0.0.0.0
// for IPv6, too, where a firewall may have no rules.
func TCPNetwork(host string) string {
	if net.ParseIP(host).To4() != nil {
		return "tcp4"
	}
	return "tcp"
}

// haveIPv4 tells whether a port is open at an address of IPv4.
func (ls Listeners) haveIPv4(port string) bool {
	for _, l := range ls {
		if at, ok := l.Addr().(*net.TCPAddr); ok && at.IP.To4() != nil && strconv.Itoa(at.Port) == port {
			return true
		}
	}
	return false
}

// freePortTries is how many free ports of IPv4 are tried for one that is free for IPv6, too.
const freePortTries = 20

func (ls Listeners) openLocalhost(port string) (Listeners, error) {
	for try := 1; ; try++ {
		all, err := ls.openFamilies(port)
		if port != "0" || try == freePortTries || !errors.Is(err, syscall.EADDRINUSE) {
			return all, err
		}
	}
}

// openFamilies opens a port for IPv4 and IPv6; a machine may lack one of them.
func (ls Listeners) openFamilies(port string) (Listeners, error) {
	var all Listeners
	var missing error
	served := false
	for _, host := range []string{"127.0.0.1", "::1"} {
		if ls.have(host, port) {
			served = true
			continue
		}
		l, err := net.Listen("tcp", net.JoinHostPort(host, port))
		switch {
		case err == nil:
			all = append(all, l)
			port = strconv.Itoa(l.Addr().(*net.TCPAddr).Port) // 0 becomes the same for both
		case errors.Is(err, syscall.EADDRNOTAVAIL), errors.Is(err, syscall.EAFNOSUPPORT):
			missing = err
		default:
			return nil, errors.Join(err, all.Close())
		}
	}
	if served || len(all) > 0 {
		return all, nil
	}
	return nil, missing
}

// have tells whether clients of an address are served already: it was named twice, or is one
// of all addresses. 0.0.0.0 is all of IPv4, [::] and an empty host are all that there are.
func (ls Listeners) have(host, port string) bool {
	ip := net.ParseIP(host)
	if host == "" {
		ip = net.IPv6unspecified
	}
	for _, l := range ls {
		at, ok := l.Addr().(*net.TCPAddr)
		if !ok || ip == nil || strconv.Itoa(at.Port) != port {
			continue
		}
		if at.IP.Equal(ip) || at.IP.Equal(net.IPv6unspecified) || (at.IP.Equal(net.IPv4zero) && ip.To4() != nil) {
			return true
		}
	}
	return false
}

// Close closes all.
func (ls Listeners) Close() error {
	errs := make([]error, len(ls))
	for i, l := range ls {
		errs[i] = l.Close()
	}
	return errors.Join(errs...)
}

// Addresses returns where the server listens, as Listen takes it.
func (ls Listeners) Addresses() []string {
	all := make([]string, len(ls))
	for i, l := range ls {
		all[i] = l.Addr().String()
	}
	return all
}

// String names the addresses for people.
func (ls Listeners) String() string { return strings.Join(ls.Addresses(), ", ") }
