package wire

import (
	"crypto/tls"
	"crypto/x509"
	"net"
)

// ALPN is the protocol's name in TLS. A client that begins with TLS at once must offer it. For one
// that sends an SSLRequest first, that is optional.
const ALPN = "postgresql"

// tlsRecord is the first byte of a TLS handshake. No start-up packet begins with it, because the
// first byte is the highest one of its length.
const tlsRecord = 0x16

// TLS describes an encrypted connection.
type TLS struct {
	tls.ConnectionState
	// Certificate is the server's certificate, which channel binding needs.
	Certificate *x509.Certificate

	transport *transport
}

// TLS returns how the connection is encrypted, nil if it is not.
func (c *Conn) TLS() *TLS { return c.tls }

// tlsConfig returns the configuration for TLS, nil if there is none. As in PostgreSQL a Unix socket
// is never encrypted.
func (c *Conn) tlsConfig() *tls.Config {
	if c.cfg.TLS == nil {
		return nil
	}
	if _, unix := c.net.RemoteAddr().(*net.UnixAddr); unix {
		return nil
	}
	return c.cfg.TLS()
}

// BeforeTLS sets two funcs, which may be nil. asked is called when the client has sent an
// SSLRequest. turn is called when it has begun the handshake, before the expensive part. turn may
// wait, and the done that it returns is called when the handshake is over.
func (c *Conn) BeforeTLS(asked func(), turn func() (done func(), err error)) {
	c.beforeTLS.asked, c.beforeTLS.turn = asked, turn
}

// acceptTLS answers an SSLRequest with yes, and encrypts.
func (c *Conn) acceptTLS(config *tls.Config) error {
	if c.beforeTLS.asked != nil {
		c.beforeTLS.asked()
	}
	if err := c.answerEncryption('S', "SSL request"); err != nil {
		return err
	}
	if err := c.in.fill(1); err != nil {
		c.out.err = err // sends nothing more: the client expects TLS
		return hangup("could not accept SSL connection", err)
	}
	return c.handshake(config)
}

// directTLS encrypts a connection that begins with a TLS handshake (libpq 17's
// sslnegotiation=direct). The client must name the protocol in the handshake. Otherwise an attacker
// could redirect a client of another protocol to this server.
func (c *Conn) directTLS(config *tls.Config) error {
	if err := c.handshake(config); err != nil {
		return err
	}
	if c.tls.NegotiatedProtocol != ALPN {
		return hangup("received direct SSL connection request without ALPN protocol negotiation extension", nil)
	}
	return nil
}

// handshake encrypts the connection. It first waits for its turn, see BeforeTLS. Some bytes of the
// handshake have arrived already.
func (c *Conn) handshake(config *tls.Config) error {
	if c.beforeTLS.turn != nil {
		done, err := c.beforeTLS.turn()
		if err != nil {
			return err
		}
		defer done()
	}
	received := append([]byte(nil), c.in.bytes()...)
	c.in.discard(len(received))
	return c.startTLS(config, &transport{Conn: c.net, first: received})
}

// startTLS does the handshake over conn, which reads from and writes to c.net. Deadlines are still
// set on c.net, and it is c.net that is closed.
func (c *Conn) startTLS(config *tls.Config, conn *transport) error {
	c.out.extendDeadline()
	encrypted := tls.Server(conn, config)
	if err := encrypted.Handshake(); err != nil {
		c.out.err = err // sends nothing more: the client expects TLS
		return hangup("could not accept SSL connection", err)
	}
	c.in.release()
	c.in, c.out.dst, c.out.loop = newInput(encrypted, c.loop), encrypted, nil
	c.tls = &TLS{ConnectionState: encrypted.ConnectionState(), transport: conn}
	if len(config.Certificates) > 0 {
		c.tls.Certificate = config.Certificates[0].Leaf
	}
	return nil
}

// sayGoodbyeTLS sends close_notify, by which the client knows that the connection was not cut by
// somebody else.
func (c *Conn) sayGoodbyeTLS() {
	if encrypted, ok := c.out.dst.(*tls.Conn); ok {
		_ = encrypted.CloseWrite() // the client may be gone
	}
}

// seal replaces the messages in the output by their TLS records. These must be sent before TLS reads or writes
// again. It also looks whether more has arrived, so that what TLS says to that, an alert perhaps, follows them.
func (c *Conn) seal() {
	o, t := &c.out, c.tls.transport
	lent := o.from.Get().(*[]byte)
	t.kept = (*lent)[:0]
	_, o.err = o.dst.Write(o.buf)
	c.arrived()
	o.giveBack()
	o.buf, o.lent, t.kept = t.kept, lent, nil
}

// transport is the connection below TLS.
type transport struct {
	net.Conn
	first []byte // has been read already, and Read returns it again
	kept  []byte // if it is not nil, Write appends to it and sends nothing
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
