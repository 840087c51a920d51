// Package peer is the cluster port: one listener on which the nodes of a cluster
// talk to each other, and to nobody else. Raft's own traffic, calls between nodes
// and the administrator's commands share it, told apart by the first bytes of each
// connection (the preface), which also keep strangers out.
//
// Calls use a framing of their own: a connection carries any number of them at a
// time, and whatever waits to be sent leaves in one write. A call that fails says
// whether the peer can have seen it (ErrLost) or not (ErrNotSent): sequences stay
// correct only if the two are never mixed up.
package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"time"

	"seqd/protocol/loopback"
)

// Identity is what a node says of itself in the preface.
type Identity struct {
	ClusterID string // empty before the node has joined a cluster
	NodeID    string // empty for a command-line tool
}

// Config is what a Transport has to know.
type Config struct {
	// Listen is the host:port to listen on.
	Listen string
	// Advertise is the host:port under which others reach the node; empty: the
	// address listened on.
	Advertise string
	// TLS has this node's certificate, RootCAs to check other nodes as servers, and ClientCAs to
	// check them as clients. Both sides must show a certificate. nil: no encryption, which is
	// allowed on loopback addresses only.
	TLS *tls.Config
	// Identity is called at every handshake, since the node's identity changes when it joins a
	// cluster.
	Identity func() Identity
	// NodeAt, if set, returns the ID of the node that should answer at an address, or "". The
	// Transport refuses a raft connection to any other node. raft counts votes by the address that
	// it dialled, so a node behind two addresses could vote twice.
	NodeAt func(addr string) string
	Logger *slog.Logger // nil: none
	// TurnedAway is called each time that another user of this machine was refused; nil: the
	// refusal is logged.
	TurnedAway func(from string, why error)
	// Met is set by command-line tools, not by nodes. With it, a tool that root runs may talk to
	// the nodes of all users, and Met is told whose node answered. A node must not do that: it
	// would hand its log over to another user.
	Met func(loopback.User)
	// Network replaces TCP, and is trusted as loopback is; nil: TCP.
	Network Network
}

// Network makes connections. Simulations have one of their own.
type Network interface {
	Listen(addr string) (net.Listener, error)
	DialContext(ctx context.Context, addr string) (net.Conn, error)
}

// StreamType says what a connection carries.
type StreamType byte

// The streams. The numbers are on the wire.
const (
	StreamRaft  StreamType = 1 // raft's own protocol
	StreamRPC   StreamType = 2 // calls between the members of a cluster
	StreamAdmin StreamType = 3 // administration; also open to nodes that have no cluster yet
)

func (s StreamType) String() string {
	switch s {
	case StreamRaft:
		return "raft"
	case StreamRPC:
		return "rpc"
	case StreamAdmin:
		return "admin"
	}
	return "unknown"
}

// Handler answers a call. It may block, and runs concurrently with others. ctx ends when the
// caller gives up, the connection breaks or the Transport is closed. The handler must return soon
// after that. An error reaches the caller as *sqlstate.Error. The handler may keep body, and the
// caller may keep reply.
type Handler func(ctx context.Context, from Identity, kind byte, body []byte) (reply []byte, err error)

// Quick answers a call if it can do so at once. It may wait for nothing but a mutex that is held
// for moments, because the other calls of the connection wait for it. It appends the reply to b.
// If ok is false the Handler has to answer. Quick may use body and b only until it returns.
type Quick func(from Identity, kind byte, body, b []byte) (reply []byte, ok bool)

// handlers has the two functions that answer calls on a stream.
type handlers struct {
	full  Handler
	quick Quick // or nil
}

// A call that fails otherwise than by the handler's own error returns exactly one of ErrNotSent
// and ErrLost (errors.Is), also if ctx ended it.
var (
	// ErrNotSent: nothing of the call reached the peer; retrying is safe.
	// ErrNoNode means that something else than a node seems to listen there.
	ErrNoNode  = errors.New("no answer of a node")
	ErrNotSent = errors.New("the request was not sent")
	// ErrLost: the peer may or may not have carried out the call.
	ErrLost = errors.New("the request was sent, but its outcome is unknown")
	// ErrClosed is part of errors after Close.
	ErrClosed = errors.New("the cluster port is closed")
)

// MaxBody is the most bytes that a call or its reply may have. It is this large because one call
// carries a whole transaction. A reader allocates memory only for the bytes that have arrived.
const MaxBody = 1<<31 - 1

// OldMaxBody is the MaxBody of releases up to 0.3.0, which close the connection on a longer call.
const OldMaxBody = 16 << 20

const (
	handshakeTimeout = 1500 * time.Millisecond // dialling, TLS and preface together
	pingEvery        = time.Second             // how often the calling side asks for a sign of life
	deadAfter        = 4 * time.Second         // silence after which a connection is broken
	drainLimit       = time.Second             // for sending the last answers, without progress
	drainMost        = 5 * time.Second         // for sending the last answers at all
	handshakesMax    = 256                     // how many connections may be about to show their preface
	callsMax         = 1 << 16                 // calls running for one connection
	queuedMax        = 4 << 20                 // bytes waiting to be sent before callers wait
)
