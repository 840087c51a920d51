package session

import (
	"errors"
	"net"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
)

// Conn is a session's connection to its client, as a stream of protocol messages.
type Conn interface {
	// Receive returns the next message, which is valid until the next call.
	Receive() (pgproto3.FrontendMessage, error)
	// Send appends a message to the output buffer. The buffer is written on Flush, or when it is full.
	Send(pgproto3.BackendMessage)
	// SendError appends an ErrorResponse, or a NoticeResponse for a lower severity. If a notice cannot be
	// represented in the client encoding, it sends nothing and returns an error.
	SendError(*sqlstate.Error) error
	Flush() error
	// FlushSoon is like Flush, but is meant for the end of a response. If the client has sent no further input, the
	// write may be delayed until Session.Run has returned.
	FlushSoon() error

	// SetEncoding sets the client encoding; nil means UTF-8.
	SetEncoding(*charset.Encoding)
	// SetKeepAlive configures how quickly a dead client is detected. The keepalive probes apply while the
	// connection is idle, and userTimeout applies while sent data is unacknowledged. Zero values select the
	// defaults.
	SetKeepAlive(probes net.KeepAliveConfig, userTimeout time.Duration)

	// Err returns the error from a failed write, or nil if no write has failed.
	Err() error
	// Ready reports whether input or a read error is available to Receive.
	Ready() bool

	// Ahead returns the buffered input that Receive has not consumed yet. Skip consumes its first n bytes, which
	// must be whole messages.
	Ahead() []byte
	Skip(n int)
	// Message returns the raw bytes of the last message received.
	Message() []byte
	// Output returns the output buffer, after making room for the given number of bytes if the size limit allows.
	// The caller appends messages to the buffer and passes the result to SetOutput.
	Output(room int) []byte
	SetOutput([]byte)
	// InputWaiting reports whether another complete message has already arrived.
	InputWaiting() bool

	// Wake causes Session.Run to be called again even if the client has sent nothing. It can be called from any
	// goroutine.
	Wake()
	// Borrow calls f if the connection is idle, and reports whether it did. Session.Run is not called while f runs,
	// so f can safely access the session from another goroutine.
	Borrow(f func()) bool
	// HandOff makes another goroutine take over polling the event loop, so that other connections are not stalled.
	// Call it before Session.Run starts long-running work or blocks on anything other than the client.
	HandOff()

	// SetReadDeadline sets a deadline for reading the rest of a message. The zero time means no deadline.
	SetReadDeadline(time.Time) error
	// Interrupt makes the current read and all later reads fail. It can be called from any goroutine.
	Interrupt()
	// LocalAddr returns the address that the client connected to.
	LocalAddr() net.Addr
}

// A session uses the following optional interfaces if its connection implements them. A mismatch would silently turn a
// feature off, so the tests of package server assert them at compile time.

// SocketConn is a Conn that exposes its socket.
type SocketConn interface {
	NetConn() net.Conn
}

// Resumer is a socket that belongs to the event loop. Only a session on such a socket can park a statement.
type Resumer interface {
	// Resume causes Session.Run to be called again. It can be called from any goroutine.
	Resume()
}

// PeerChecker is a Conn that can detect a disconnect while a statement runs.
type PeerChecker interface {
	// PeerGone reports whether the client has closed the connection.
	PeerGone() bool
}

// OwnedConn is a Conn that notifies its session before it blocks or enlarges its input buffer.
type OwnedConn interface {
	SetOwner(ConnOwner)
}

// ConnOwner is the interface through which a connection calls its session. It is identical to wire.Owner.
type ConnOwner = interface {
	BeforeWait(buffered int)
	ReserveInput(bytes int) error
}

// Malformed is the error that Receive returns for a message whose body cannot be decoded. The connection
// remains usable.
//
// The Extended method reports whether the message belongs to the extended query protocol. After an error in that
// protocol, all messages up to Sync are skipped.
type Malformed interface {
	error
	Extended() bool
	PartOfCopy() bool
	SQL() string
	Unwrap() error
}

// asMalformed returns the Malformed error that err wraps, if there is one.
func asMalformed(err error) (Malformed, bool) {
	var m Malformed
	ok := errors.As(err, &m)
	return m, ok
}
