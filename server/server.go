// Package server accepts connections, leads them through start-up and authentication, and hands
// each to a session. It bounds how many there are, finds the one that a CancelRequest is for, and
// ends all of them on shutdown. It knows nothing about what a session does.
package server

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"seqd/protocol/logthrottle"
	"seqd/protocol/sqlstate"
	"seqd/protocol/wire"
)

// ErrServerClosed is what Serve returns after Shutdown or Close.
var ErrServerClosed = errors.New("server closed")

// Handler makes sessions.
type Handler interface {
	// Begin makes the session of a client that has logged in. The session learns by Client.OnTerminate when it
	// has to end. Errors of Begin are treated as those of Session.Run.
	Begin(c *Client) (Session, error)
}

// Session serves one client.
type Session interface {
	// Run serves the client until the session is over, or until nothing is left of what the client has
	// sent. In the second case waits is true, and the server calls Run again when there is more (see
	// wire.Conn.Next). When Run is called first, AuthenticationOk has been added to the output.
	// The session itself sends everything that comes after it, beginning with ParameterStatus,
	// BackendKeyData and ReadyForQuery.
	//
	// If the error is a *sqlstate.Error, the server sends it to the client as FATAL, unless the
	// session has sent a FATAL error itself. io.EOF and nil mean that the client has left in good
	// order. The server closes the connection.
	Run() (waits bool, err error)
}

// Authenticator decides whether a client is who it says.
type Authenticator interface {
	// Authenticate returns nil if the client is who it says. The server then sends
	// AuthenticationOk. ctx, and reading from c.Conn, end after AuthTimeout; a call of Client.Turn
	// starts that time again. Authenticate has to log refusals itself, and to call
	// c.Conn.PassOn before it waits for anything but the client or ctx.
	Authenticate(ctx context.Context, c *Client) error
	// Admit may refuse a client that Authenticate has accepted, for example because its user has
	// too many sessions. sessions counts those of the user, this one included. AuthenticationOk is
	// already in the output.
	Admit(c *Client, sessions int) error
}

// Trust is an Authenticator that accepts everybody.
type Trust struct{}

// Authenticate implements Authenticator.
func (Trust) Authenticate(context.Context, *Client) error { return nil }

// Admit implements Authenticator.
func (Trust) Admit(*Client, int) error { return nil }

// Defaults of Config.
const (
	DefaultMaxConnections = 10000
	DefaultMaxPending     = 10000
	DefaultAuthTimeout    = time.Minute // PostgreSQL's authentication_timeout
)

// Config has the parts and limits of a Server. Handler is required, the rest has defaults.
type Config struct {
	Handler       Handler
	Authenticator Authenticator // default: Trust
	// MaxConnections is how many sessions there may be. One more client is refused with 53300.
	MaxConnections int
	// MaxPending bounds the connections that have not logged in. There may be this many whose
	// clients have sent nothing yet, this many whose clients have sent something and owe the next
	// answer, and this many clients that wait for their turn (see line). When there is one more,
	// the server closes the oldest of its kind. So a crowd that connects and sends nothing keeps
	// nobody out. These connections do not count as sessions.
	MaxPending int
	// MaxSockets bounds all connections together, so that the process has descriptors left for its files. Further
	// clients wait to be accepted. Zero is no bound.
	MaxSockets int
	// AuthTimeout is how long start-up and authentication may take together.
	AuthTimeout time.Duration
	// Wire bounds the size of messages and the time of writes.
	Wire   wire.Config
	Logger *slog.Logger // default: slog.Default()
}

func (c Config) withDefaults() Config {
	if c.Authenticator == nil {
		c.Authenticator = Trust{}
	}
	if c.MaxConnections <= 0 {
		c.MaxConnections = DefaultMaxConnections
	}
	if c.MaxPending <= 0 {
		c.MaxPending = DefaultMaxPending
	}
	if c.AuthTimeout <= 0 {
		c.AuthTimeout = DefaultAuthTimeout
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	return c
}

// Server serves the clients of any number of listeners.
type Server struct {
	cfg     Config
	log     *slog.Logger
	pending *pending
	// In these lines clients wait for their turn to do a TLS handshake, and to prove who they are.
	handshakes, proofs *line
	registry           *registry
	settling           *settling
	accepted           atomic.Uint64
	sockets            atomic.Int64 // how many connections are open
	// strange are connections of what speaks another protocol, by address and error: a node that was
	// told to join at the port for clients comes again and again.
	strange logthrottle.Repeats[[2]string]
	ctx     context.Context // ends when the server begins to close
	end     context.CancelFunc

	mu        sync.Mutex
	closing   bool
	listeners map[net.Listener]struct{}
	// conns counts connections. Shutdown waits for it. Add is only called under mu while closing is
	// false, because it must not run at the same time as Wait.
	conns sync.WaitGroup
}

// New returns a Server without listeners; see Serve.
func New(cfg Config) *Server {
	cfg = cfg.withDefaults()
	ctx, end := context.WithCancel(context.Background())
	return &Server{
		ctx: ctx, end: end, cfg: cfg, log: cfg.Logger,
		pending:    newPending(cfg.MaxPending, cfg.Logger),
		handshakes: newLine(cfg.MaxPending), proofs: newLine(cfg.MaxPending),
		registry:  newRegistry(cfg.MaxConnections),
		settling:  newSettling(),
		listeners: map[net.Listener]struct{}{},
		strange:   logthrottle.Repeats[[2]string]{Every: time.Hour},
	}
}

// Shed tells the server that so many sessions have given memory up. If they are many, the memory goes
// back to the system.
func (s *Server) Shed(sessions int) { s.settling.count(sessions) }

// Stats has numbers of connections.
type Stats struct {
	Accepted uint64 // since the start, those without a session included
	Pending  int    // connections that are not authenticated yet
	Sessions int
}

// Stats returns the current numbers of connections.
func (s *Server) Stats() Stats {
	return Stats{Accepted: s.accepted.Load(), Pending: s.pending.len(), Sessions: s.registry.len()}
}

// adminShutdown is the error that PostgreSQL ends its sessions with on shutdown.
func adminShutdown() *sqlstate.Error {
	return sqlstate.Fatalf(sqlstate.AdminShutdown, "terminating connection due to administrator command")
}

// Shutdown stops accepting, ends every session with 57P01, and waits until all are over. If ctx
// ends first, it closes the remaining connections and returns the error of ctx. Their sessions may
// then still run for a moment.
func (s *Server) Shutdown(ctx context.Context) error {
	s.stopAccepting()
	s.pending.closeAll()
	for _, c := range s.registry.close() {
		c.terminate(adminShutdown())
	}
	ended := make(chan struct{})
	go func() {
		s.conns.Wait()
		close(ended)
	}()
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		for _, c := range s.registry.close() {
			_ = c.Conn.Close() // ends the session's next read or write
		}
		return ctx.Err()
	}
}

// Close closes all connections at once, without waiting for sessions to end.
func (s *Server) Close() error {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	err := s.Shutdown(ctx)
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

func (s *Server) stopAccepting() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing {
		return
	}
	s.closing = true
	s.end()
	s.settling.stop()
	for ln := range s.listeners {
		_ = ln.Close() // ends Serve
	}
}
