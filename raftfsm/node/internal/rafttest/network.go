// Package rafttest holds the fakes that the tests of package node and its subpackages share: a network in memory, a
// transport that drops messages, a state machine that records its entries, and log entries.
package rafttest

import (
	"cmp"
	"context"
	"net"
	"sync"
	"syscall"
)

// Network connects nodes in memory, so that they can run in virtual time.
type Network struct {
	mu    sync.Mutex
	hosts map[string]*Host
	rules map[route]DialRule
	leads map[route]string // See Redirect.
	conns map[route][]net.Conn
}

// NewNetwork returns a network without hosts.
func NewNetwork() *Network {
	return &Network{
		hosts: map[string]*Host{},
		rules: map[route]DialRule{},
		leads: map[route]string{},
		conns: map[route][]net.Conn{},
	}
}

// Boot returns a new host, which replaces any earlier one with the same address.
func (x *Network) Boot(addr string) *Host {
	host := &Host{x: x, name: addr, incoming: make(chan net.Conn), closed: make(chan struct{})}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.hosts[addr] = host
	return host
}

// Cut closes the connections that the node "from" has dialed to each of the other nodes, and sets the rule for new
// connections.
func (x *Network) Cut(rule DialRule, from string, to ...string) {
	x.mu.Lock()
	defer x.mu.Unlock()

	for _, name := range to {
		r := route{from, name}
		x.rules[r] = rule
		for _, conn := range x.conns[r] {
			_ = conn.Close()
		}
		delete(x.conns, r)
	}
}

// Redirect makes new connections from the node "from" to addr reach the node "to".
func (x *Network) Redirect(from, addr, to string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.leads[route{from, addr}] = to
}

// Heal lets all hosts connect to each other again.
func (x *Network) Heal() {
	x.mu.Lock()
	defer x.mu.Unlock()
	clear(x.rules)
	clear(x.leads)
}

// route is one direction between two nodes.
type route struct{ from, to string }

// DialRule is the effect of dialing on a route.
type DialRule int

// The effects of dialing.
const (
	DialConnects DialRule = iota
	DialIsRefused
	DialHangs
)

// Host implements peer.Network and net.Listener for one node.
type Host struct {
	x        *Network
	name     string
	incoming chan net.Conn
	closed   chan struct{}
}

// Listen implements peer.Network.
func (h *Host) Listen(string) (net.Listener, error) { return h, nil }

// Addr implements net.Listener.
func (h *Host) Addr() net.Addr { return &net.UnixAddr{Name: h.name} }

// Close implements net.Listener.
func (h *Host) Close() error {
	close(h.closed)
	return nil
}

// Accept implements net.Listener.
func (h *Host) Accept() (net.Conn, error) {
	select {
	case conn := <-h.incoming:
		return conn, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

// DialContext implements peer.Network.
func (h *Host) DialContext(ctx context.Context, to string) (net.Conn, error) {
	near, far := net.Pipe()
	r := route{h.name, to}

	h.x.mu.Lock()
	rule := h.x.rules[r]
	other := h.x.hosts[cmp.Or(h.x.leads[r], to)]
	h.x.conns[r] = append(h.x.conns[r], near)
	h.x.mu.Unlock()

	switch {
	case rule == DialHangs:
		<-ctx.Done()
		return nil, ctx.Err()
	case rule == DialConnects && other != nil:
		select {
		case other.incoming <- far:
			return near, nil
		case <-other.closed:
		}
	}

	return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
}
