package wire

import (
	"crypto/tls"
	"crypto/x509"
	"net"
)

// ALPN is the protocol's identifier in TLS application-layer protocol negotiation. It is required for direct TLS
// connections, and optional after an SSLRequest.
const ALPN = "postgresql"

// tlsRecord is the first byte of a TLS handshake. A valid startup packet always begins with a zero byte instead,
// because it starts with a small big-endian length.
const tlsRecord = 0x16

// TLS describes an encrypted connection.
type TLS struct {
	tls.ConnectionState
	// Certificate is the server's certificate, which is needed for channel binding.
	Certificate *x509.Certificate

	transport *transport
}

// TLS returns the connection's TLS state, or nil if the connection is not encrypted.
func (c *Conn) TLS() *TLS { return c.tls }

// tlsConfig returns the TLS configuration, or nil if TLS is disabled. As in PostgreSQL, Unix socket connections are
// never encrypted.
func (c *Conn) tlsConfig() *tls.Config {
	if c.cfg.TLS == nil {
		return nil
	}
	if _, unix := c.net.RemoteAddr().(*net.UnixAddr); unix {
		return nil
	}

	return c.cfg.TLS()
}

// BeforeTLS sets two optional callbacks that let the server limit concurrent handshakes:
//   - requested is called when an SSLRequest arrives.
//   - acquire is called after the client has started the handshake, but before the expensive cryptography. It may
//     block. The function that it returns is called when the handshake ends.
func (c *Conn) BeforeTLS(requested func(), acquire func() (done func(), err error)) {
	c.beforeTLS.requested = requested
	c.beforeTLS.acquire = acquire
}

// acceptTLS accepts an SSLRequest and performs the TLS handshake.
func (c *Conn) acceptTLS(config *tls.Config) error {
	if c.beforeTLS.requested != nil {
		c.beforeTLS.requested()
	}
	if err := c.answerEncryption('S', "SSL request"); err != nil {
		return err
	}
	if err := c.in.fill(1); err != nil {
		c.out.err = err // block further plaintext output; the client expects TLS
		return hangup("could not accept SSL connection", err)
	}

	return c.handshake(config)
}

// directTLS handles a connection that starts with a TLS handshake (sslnegotiation=direct in libpq 17). ALPN is
// mandatory here. Without it, an attacker could redirect a client of another TLS protocol, such as HTTPS, to this
// server.
func (c *Conn) directTLS(config *tls.Config) error {
	if err := c.handshake(config); err != nil {
		return err
	}
	if c.tls.NegotiatedProtocol != ALPN {
		return hangup("received direct SSL connection request without ALPN protocol negotiation extension", nil)
	}

	return nil
}

// handshake performs the TLS handshake, whose first bytes are already in the input buffer. It first waits until the
// server's limit on concurrent handshakes allows it (see BeforeTLS).
func (c *Conn) handshake(config *tls.Config) error {
	if c.beforeTLS.acquire != nil {
		done, err := c.beforeTLS.acquire()
		if err != nil {
			return err
		}
		defer done()
	}

	received := append([]byte(nil), c.in.bytes()...)
	c.in.discard(len(received))
	return c.startTLS(config, &transport{Conn: c.net, first: received})
}

// startTLS performs the handshake over conn, which wraps c.net. Deadlines and Close continue to operate on c.net
// directly.
func (c *Conn) startTLS(config *tls.Config, conn *transport) error {
	c.out.extendDeadline()
	encrypted := tls.Server(conn, config)
	if err := encrypted.Handshake(); err != nil {
		c.out.err = err // block further plaintext output; the client expects TLS
		return hangup("could not accept SSL connection", err)
	}

	c.in.release()
	c.in = newInput(encrypted, c.loop)
	c.out.dst = encrypted
	c.out.loop = nil
	c.tls = &TLS{ConnectionState: encrypted.ConnectionState(), transport: conn}
	if len(config.Certificates) > 0 {
		c.tls.Certificate = config.Certificates[0].Leaf
	}

	return nil
}

// sendCloseNotify sends the TLS close_notify alert, which lets the client distinguish an orderly close from a
// truncation attack.
func (c *Conn) sendCloseNotify() {
	if encrypted, ok := c.out.dst.(*tls.Conn); ok {
		_ = encrypted.CloseWrite() // the client may have disconnected
	}
}

// seal encrypts the pending output without sending it, and leaves the resulting TLS records in the output buffer.
//
// TLS records must be sent in the order in which they were encrypted, so the caller must send these before the next
// TLS read or write. Reads matter because they can make crypto/tls write a record, such as an alert. seal therefore
// polls for input itself, while any such record is still appended to the same buffer.
func (c *Conn) seal() {
	o := &c.out
	t := c.tls.transport
	lent := o.from.Get().(*[]byte)
	t.kept = (*lent)[:0]
	_, o.err = o.dst.Write(o.buf)
	c.pollInput()
	o.returnToPool()
	o.buf = t.kept
	o.lent = lent
	t.kept = nil
}

// transport is the connection beneath the TLS layer.
type transport struct {
	net.Conn
	first []byte // bytes read before the handshake, which Read returns first
	kept  []byte // if non-nil, Write appends to this buffer instead of sending
}

func (t *transport) Read(b []byte) (int, error) {
	if len(t.first) > 0 {
		n := copy(b, t.first)
		t.first = t.first[n:]
		return n, nil
	}
	return t.Conn.Read(b)
}

func (t *transport) Write(b []byte) (int, error) {
	if t.kept == nil {
		return t.Conn.Write(b)
	}
	t.kept = append(t.kept, b...)
	return len(b), nil
}
