package admin

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
)

// optionalTLSConn is a connection that uses TLS if the client starts with a TLS handshake. This lets one port serve
// both plain HTTP for monitoring and HTTPS for browsers that send a password.
type optionalTLSConn struct {
	net.Conn
	config func() *tls.Config
	once   sync.Once
	secure atomic.Pointer[tls.Conn] // Nil before the first read, and for plain HTTP.
	first  []byte                   // The byte that was read to detect TLS.
}

// handshake is the first byte of every TLS connection (the record type "handshake"). No HTTP request starts with
// this byte.
const handshake = 0x16

// Read implements net.Conn. The first call detects whether the client uses TLS. Write needs no such detection,
// because an HTTP server always reads before it writes.
func (e *optionalTLSConn) Read(b []byte) (n int, err error) {
	e.once.Do(func() {
		first := make([]byte, 1)
		n, err = e.Conn.Read(first)
		if n == 0 {
			return
		}

		e.first = first
		if first[0] == handshake {
			e.secure.Store(tls.Server(&prefixedConn{e.Conn, first}, e.config()))
		}
	})

	if err != nil {
		return 0, err
	}
	if s := e.secure.Load(); s != nil {
		return s.Read(b)
	}
	if len(e.first) > 0 && len(b) > 0 {
		n = copy(b, e.first)
		e.first = nil
		return n, nil
	}

	return e.Conn.Read(b)
}

// Write implements net.Conn.
func (e *optionalTLSConn) Write(b []byte) (int, error) {
	if s := e.secure.Load(); s != nil {
		return s.Write(b)
	}
	return e.Conn.Write(b)
}

// Close implements net.Conn.
func (e *optionalTLSConn) Close() error {
	if s := e.secure.Load(); s != nil {
		return s.Close()
	}
	return e.Conn.Close()
}

// prefixedConn is a connection from which some bytes were already read in order to detect TLS. Its Read method
// returns those bytes again before any new data.
type prefixedConn struct {
	net.Conn
	first []byte
}

// Read implements net.Conn.
func (r *prefixedConn) Read(b []byte) (int, error) {
	if len(r.first) > 0 && len(b) > 0 {
		n := copy(b, r.first)
		r.first = r.first[n:]
		return n, nil
	}
	return r.Conn.Read(b)
}

// listener accepts both TLS and plain connections.
type listener struct {
	net.Listener
	config func() *tls.Config
}

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &optionalTLSConn{Conn: conn, config: l.config}, nil
}

// httpsConfig derives a TLS configuration for HTTPS from the one for PostgreSQL clients.
func httpsConfig(config func() *tls.Config) func() *tls.Config {
	return func() *tls.Config {
		c := config().Clone()
		c.NextProtos = []string{"http/1.1"}
		c.ClientAuth = tls.NoClientCert
		c.ClientCAs = nil
		return c
	}
}

// connection is the context key for a request's connection.
type connection struct{}

func withConnection(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connection{}, conn)
}

// socket returns the underlying TCP connection of a request, or nil if there is none.
func socket(r *http.Request) net.Conn {
	conn, _ := r.Context().Value(connection{}).(net.Conn)
	if e, ok := conn.(*optionalTLSConn); ok {
		return e.Conn
	}
	return conn
}

// encrypted reports whether the request arrived over TLS.
func encrypted(r *http.Request) bool {
	e, ok := r.Context().Value(connection{}).(*optionalTLSConn)
	return ok && e.secure.Load() != nil
}
