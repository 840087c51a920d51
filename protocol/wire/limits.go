package wire

import (
	"crypto/tls"
	"time"

	"seqd/protocol/sqlstate"
)

// Protocol limits. The uppercase names are the corresponding constants in PostgreSQL's source.
const (
	minStartupPacketLen = 4     // a packet contains at least a protocol version or a request code
	maxStartupPacketLen = 10000 // MAX_STARTUP_PACKET_LENGTH, excluding the length field
	smallMessageLimit   = 10000 // PQ_SMALL_MESSAGE_LIMIT, including the length field
	largeMessageLimit   = 0x3fffffff - 1
	maxAuthTokenLen     = 65535 // PG_MAX_AUTH_TOKEN_LENGTH
	maxSASLMessageLen   = 1024  // PG_MAX_SASL_MESSAGE_LENGTH
	nameDataLen         = 64    // NAMEDATALEN; longer user and database names are truncated
	minCancelKeyLen     = 4
	maxCancelKeyLen     = 256
)

// Buffer sizes, in bytes.
const (
	smallBuffer    = 2 << 10  // initial input buffer; most messages fit
	largeBuffer    = 16 << 10 // input buffer for large messages and pipelines
	flushThreshold = 64 << 10 // output is flushed automatically at this size
	smallOutput    = 4 << 10  // initial output buffer; most responses fit in half of it
)

// Default values for Config.
const (
	DefaultMaxMessageSize = 64 << 20
	DefaultWriteTimeout   = 2 * time.Minute
)

// Config holds a connection's resource limits and TLS configuration. Zero values select the defaults.
type Config struct {
	// MaxMessageSize is the maximum size of a message in bytes, including its length field. It is capped at
	// PostgreSQL's limit of 1 GiB.
	MaxMessageSize int
	// WriteTimeout limits how long a write blocks on an unreachable client. Some platforms cannot distinguish an
	// unreachable client from one that is merely not reading; there, the limit applies to both. A negative value
	// means no limit.
	WriteTimeout time.Duration
	// TLS returns the TLS configuration for a new connection. The configuration must not be modified afterward. TLS
	// is disabled if the function is nil or returns nil.
	TLS func() *tls.Config
}

func (c Config) withDefaults() Config {
	if c.MaxMessageSize <= 0 {
		c.MaxMessageSize = DefaultMaxMessageSize
	}

	c.MaxMessageSize = min(c.MaxMessageSize, largeMessageLimit)
	if c.WriteTimeout == 0 {
		c.WriteTimeout = DefaultWriteTimeout
	}

	return c
}

// checkLength validates a message's type and length before its body is read, like PostgreSQL's SocketBackend.
func checkLength(typ byte, length uint32) *sqlstate.Error {
	var limit uint32
	switch typ {
	case 'Q', 'P', 'B', 'F', 'd':
		limit = largeMessageLimit
	case 'C', 'D', 'E', 'H', 'S', 'X', 'c', 'f':
		limit = smallMessageLimit
	default:
		return sqlstate.Fatalf(sqlstate.ProtocolViolation, "invalid frontend message type %d", typ)
	}

	if length < 4 || length > limit {
		return invalidLength()
	}

	return nil
}

// invalidLength returns the error for an impossible message length. PostgreSQL only logs this error and closes the
// connection; seqd also sends it to the client, which is harmless.
func invalidLength() *sqlstate.Error {
	return sqlstate.Fatalf(sqlstate.ProtocolViolation, "invalid message length")
}
