package wire

import (
	"crypto/tls"
	"encoding/binary"
	"errors"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/sqlstate"
)

// Request codes that a startup packet may contain in place of a protocol version.
const (
	sslRequestCode    = 80877103
	gssEncRequestCode = 80877104
	cancelRequestCode = 80877102
)

// ErrHangup is wrapped by startup errors that must not be sent to the client. In these cases PostgreSQL closes the
// connection without a response, because the client may be using a different protocol.
var ErrHangup = errors.New("connection closed without a response")

// Startup holds the contents of a client's startup packet. As in PostgreSQL, its strings may contain any byte
// except NUL, so they are not necessarily valid UTF-8.
type Startup struct {
	// ProtocolVersion is the negotiated protocol version: 3.0 or 3.2.
	ProtocolVersion uint32
	User            string
	Database        string // defaults to User
	// Options is the value of the "options" parameter. It contains command-line switches, which must be applied
	// before the settings in the Parameters field.
	Options string
	// Parameters lists all other parameters in the order they were sent. If a name is repeated, the last value
	// wins.
	Parameters []Parameter

	unrecognized []string // protocol options (prefix "_pq_.") that seqd does not recognize
	requested    uint32   // the protocol version that the client requested
}

// Parameter is a setting that the client sent in its startup packet, such as application_name.
type Parameter struct{ Name, Value string }

// SecretLen returns the length of the cancel key in bytes. As in PostgreSQL, it is 32 for protocol 3.2 and 4 for
// earlier versions.
func (s *Startup) SecretLen() int {
	if s.ProtocolVersion >= pgproto3.ProtocolVersion32 {
		return 32
	}
	return 4
}

// CancelRequest asks the server to cancel the statement running on another connection.
type CancelRequest struct {
	ProcessID uint32
	SecretKey []byte
}

// Startup reads startup packets until it gets a StartupMessage or a CancelRequest. Exactly one of the three results
// is non-nil. Startup negotiates TLS if the client requests it and Config enables it, and it declines GSSAPI
// encryption.
//
// The caller must set a timeout with SetReadDeadline. It must send any error to the client, unless the error wraps
// ErrHangup.
func (c *Conn) Startup() (*Startup, *CancelRequest, error) {
	config := c.tlsConfig()
	sslDone, err := c.beginsWithTLS(config)
	if err != nil {
		return nil, nil, err
	}

	gssDone := sslDone // GSSAPI encryption cannot be requested over TLS
	for {
		packet, err := c.startupPacket()
		if err != nil {
			return nil, nil, err
		}

		switch code := binary.BigEndian.Uint32(packet); {
		case code == cancelRequestCode:
			cancel, err := parseCancelRequest(packet)
			return nil, cancel, err
		case code == sslRequestCode && !sslDone:
			sslDone = true
			if config == nil {
				err = c.answerEncryption('N', "SSL request")
			} else {
				gssDone = true
				err = c.acceptTLS(config)
			}
		case code == gssEncRequestCode && !gssDone:
			gssDone = true
			err = c.answerEncryption('N', "GSSAPI encryption request")
		default:
			startup, err := c.parseStartup(code, packet[4:])
			return startup, nil, err
		}

		if err != nil {
			return nil, nil, err
		}
	}
}

// beginsWithTLS waits for the first byte and reports whether the client started with a TLS handshake. If so, it
// completes the handshake.
func (c *Conn) beginsWithTLS(config *tls.Config) (bool, error) {
	if config == nil {
		return false, nil
	}
	if err := c.in.fill(1); err != nil {
		return false, hangup("incomplete startup packet", err)
	}
	if c.in.bytes()[0] != tlsRecord {
		return false, nil
	}

	return true, c.directTLS(config)
}

// startupPacket reads a startup packet and returns it without its length field.
func (c *Conn) startupPacket() ([]byte, error) {
	if err := c.in.fill(4); err != nil {
		return nil, hangup("incomplete startup packet", err)
	}

	length := binary.BigEndian.Uint32(c.in.bytes())
	if length < 4+minStartupPacketLen || length > 4+maxStartupPacketLen {
		return nil, hangup("invalid length of startup packet", nil)
	}
	if err := c.in.fill(int(length)); err != nil {
		return nil, hangup("incomplete startup packet", err)
	}

	packet := c.in.bytes()[4:length:length]
	c.in.discard(int(length))
	return packet, nil
}

// hangup returns an error that is logged but not sent to the client. See ErrHangup.
func hangup(message string, cause error) error {
	return errors.Join(ErrHangup, sqlstate.Fatalf(sqlstate.ProtocolViolation, "%s", message), cause)
}

// answerEncryption responds to a request for TLS or GSSAPI encryption. A client must wait for this response before
// it sends more data. Input that is already buffered may have been injected by a man in the middle, so it is
// rejected (CVE-2021-23214).
func (c *Conn) answerEncryption(answer byte, request string) error {
	c.out.buf = append(c.out.ensureBuffer(), answer)
	if err := c.Flush(); err != nil {
		return hangup("failed to send encryption negotiation response", err)
	}
	if c.in.buffered() > 0 {
		return sqlstate.Fatalf(sqlstate.ProtocolViolation, "received unencrypted data after %s", request).
			WithDetail("This could be either a client-software bug or evidence of an attempted man-in-the-middle attack.")
	}

	return nil
}

func parseCancelRequest(packet []byte) (*CancelRequest, error) {
	const fixed = 8 // request code and process ID
	if n := len(packet) - fixed; n < minCancelKeyLen || n > maxCancelKeyLen {
		return nil, hangup("invalid length of startup packet", nil)
	}

	return &CancelRequest{
		ProcessID: binary.BigEndian.Uint32(packet[4:]),
		SecretKey: append([]byte(nil), packet[fixed:]...),
	}, nil
}

// parseStartup parses the parameters of a startup packet and negotiates the protocol version.
func (c *Conn) parseStartup(version uint32, params []byte) (*Startup, error) {
	if major := version >> 16; major != 3 {
		err := sqlstate.Fatalf(sqlstate.FeatureNotSupported,
			"unsupported frontend protocol %d.%d: server supports 3.0 to 3.2", major, version&0xffff)
		if major == 1 || major == 2 {
			return nil, c.refuseOldProtocol(err)
		}
		return nil, err
	}

	s := &Startup{requested: version, ProtocolVersion: pgproto3.ProtocolVersion30}
	if version >= pgproto3.ProtocolVersion32 {
		s.ProtocolVersion = pgproto3.ProtocolVersion32 // 3.1 was never released and is treated as 3.0
	}
	if err := s.parseParameters(params); err != nil {
		return nil, err
	}

	c.negotiate(s)
	if s.User == "" {
		return nil, sqlstate.Fatalf(sqlstate.InvalidAuthorization,
			"no PostgreSQL user name specified in startup packet")
	}
	if s.Database == "" {
		s.Database = s.User
	}

	s.User, s.Database = truncateName(s.User), truncateName(s.Database)
	return s, nil
}

// negotiate sends NegotiateProtocolVersion if the client requested a version newer than 3.2 or an unrecognized
// protocol option.
func (c *Conn) negotiate(s *Startup) {
	if s.requested <= pgproto3.ProtocolVersion32 && len(s.unrecognized) == 0 {
		return
	}

	c.Send(&pgproto3.NegotiateProtocolVersion{
		NewestMinorProtocol: s.ProtocolVersion, // the full version number, despite the field's name
		UnrecognizedOptions: s.unrecognized,
	})
}

// refuseOldProtocol sends an error in the format of protocol versions 1 and 2: plain text followed by a newline and
// a NUL.
func (c *Conn) refuseOldProtocol(e *sqlstate.Error) error {
	c.out.buf = append(c.out.ensureBuffer(), 'E')
	c.out.buf = append(c.out.buf, string(e.Severity)+":  "+e.Message+"\n\x00"...)
	return errors.Join(ErrHangup, e, c.Flush())
}
