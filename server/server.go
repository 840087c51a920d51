// Package server accepts client connections, runs the startup and authentication phases, and passes each connection
// to a session. It enforces connection limits, routes cancel requests, and terminates all sessions on shutdown.
// Sessions are implemented elsewhere, behind the Handler interface.
package server

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"seqd/protocol/logsink"
	"seqd/protocol/sqlstate"
	"seqd/protocol/wire"
)

// ErrServerClosed is returned by Serve after a call to Shutdown or Close.
var ErrServerClosed = errors.New("server closed")

// Handler creates sessions.
type Handler interface {
	// Begin creates the session for an authenticated client. The session should use Client.OnTerminate to learn
	// when it must end. An error from Begin is handled like an error from Session.Run.
	Begin(c *Client) (Session, error)
}

// Session serves one client.
type Session interface {
	// Run serves the client until the session ends or all received input has been processed. In the second case, it
	// returns true, and the server calls Run again when more input arrives (see wire.Conn.Next).
	//
	// Before the first call, the server has added AuthenticationOk to the output. The session sends everything
	// after that, starting with ParameterStatus, BackendKeyData and ReadyForQuery.
	//
	// When the session ends, the server closes the connection. If err is a *sqlstate.Error, the server first sends
	// it as FATAL, unless the session has already sent a FATAL error. A nil error or io.EOF means that the client
	// disconnected normally.
	Run() (waits bool, err error)
}

// Parker is a Session that can wait in the middle of a statement without a goroutine.
type Parker interface {
	// Parked reports whether Run has returned with a statement unanswered and still in the input buffer. This
	// requires an event loop. The server calls Run again after eventloop.Conn.Resume, and possibly earlier.
	Parked() bool
}

// Drainer is a Session that can finish its running statement when the server shuts down.
type Drainer interface {
	// Drain makes the session answer the requests that it has already read, and then end with 57P01
	// (admin_shutdown). It is called from another goroutine, and must not block.
	Drain()
}

// Authenticator verifies the identity of clients.
type Authenticator interface {
	// Authenticate returns nil if the client proves its identity, and the server then sends AuthenticationOk. After
	// AuthTimeout, ctx is canceled and reads from c.Conn fail; Client.AcquireSlot restarts that timeout.
	//
	// The implementation must log its own refusals. It must call c.Conn.HandOff before it blocks on anything other
	// than the client or ctx.
	Authenticate(ctx context.Context, c *Client) error
	// Admit may refuse a client that Authenticate has accepted, for example because of a per-user connection limit.
	// The second argument is the number of sessions that the user has, including this one. AuthenticationOk has
	// already been added to the output.
	Admit(c *Client, sessions int) error
}

// Trust is an Authenticator that accepts every client.
type Trust struct{}

// Authenticate implements Authenticator.
func (Trust) Authenticate(context.Context, *Client) error { return nil }

// Admit implements Authenticator.
func (Trust) Admit(*Client, int) error { return nil }

// Class determines which connection limit applies to a client.
type Class byte

// The classes of clients.
const (
	Ordinary  Class = iota
	Superuser       // may also use Config.ReservedConnections
	Internal        // a session that the server opens for itself; these are counted separately from all others
)

// Default values for Config.
const (
	DefaultMaxConnections = 10000
	DefaultMaxPending     = 10000
	DefaultAuthTimeout    = time.Minute // PostgreSQL's authentication_timeout
)

// Config configures a Server. Handler is required; all other fields have defaults.
type Config struct {
	Handler       Handler
	Authenticator Authenticator // default: Trust
	// MaxConnections is the number of sessions at which ordinary clients are refused with SQLSTATE 53300
	// (too_many_connections).
	MaxConnections int
	// ReservedConnections is the number of additional sessions that superusers can open.
	ReservedConnections int
	// Classify returns the class of an authenticated client. It is called before the client is counted, so a refused
	// client never occupies a reserved connection. It must not block. By default, every client is Ordinary.
	Classify func(*Client) Class
	// MaxPending limits unauthenticated connections, which do not count toward MaxConnections. The limit applies
	// separately to each of these groups:
	//   - clients that have sent nothing yet
	//   - clients that have started to log in and must send their next message
	//   - clients that are queued for a TLS handshake
	//   - clients that are queued for a SCRAM exchange
	//
	// When one of the first two groups is full, the server closes its oldest connection, so a flood of silent
	// connections cannot lock out other clients. When a queue is full, the server refuses the newest client from
	// the network that has the most queued clients.
	MaxPending int
	// MaxSockets limits the total number of connections, so that the process keeps enough file descriptors for its
	// own files. Further clients wait in the listen backlog. Zero means no limit.
	MaxSockets int
	// AuthTimeout is the time allowed for startup and authentication together.
	AuthTimeout time.Duration
	// Wire holds the protocol settings: message size limit, write timeout and TLS.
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

// Server serves clients from any number of listeners.
type Server struct {
	cfg     Config
	log     *slog.Logger
	cluster Cluster // nil unless SetCluster is called

	ctx    context.Context // canceled when the server starts to close
	cancel context.CancelFunc

	pending    *pending
	handshakes *authQueue // limits the number of concurrent TLS handshakes
	proofs     *authQueue // limits the number of concurrent SCRAM proofs
	registry   *registry
	idleGC     *idleGC

	accepted atomic.Uint64 // number of connections since startup
	sockets  atomic.Int64  // number of open connections

	// badStartups throttles log messages about clients that use another protocol, keyed by host and error. Such
	// clients can flood the log. For example, a node that mistakenly tries to join the cluster through the SQL port
	// retries indefinitely.
	badStartups   logsink.Throttle[[2]string]
	failedCancels logsink.Throttle[struct{}]

	mu        sync.Mutex
	closing   bool
	listeners map[net.Listener]struct{}
	// conns lets Shutdown wait for all connections. Invariant: Add is called only with mu held and closing false,
	// so it never races with Wait.
	conns sync.WaitGroup
}

// New returns a Server that is not yet listening. Call Serve to accept connections.
func New(cfg Config) *Server {
	cfg = cfg.withDefaults()
	ctx, cancel := context.WithCancel(context.Background())

	return &Server{
		cfg:           cfg,
		log:           cfg.Logger,
		ctx:           ctx,
		cancel:        cancel,
		pending:       newPending(cfg.MaxPending, cfg.Logger),
		handshakes:    newAuthQueue(cfg.MaxPending),
		proofs:        newAuthQueue(cfg.MaxPending),
		registry:      newRegistry(cfg.MaxConnections, cfg.ReservedConnections),
		idleGC:        newIdleGC(),
		listeners:     map[net.Listener]struct{}{},
		badStartups:   logsink.Throttle[[2]string]{Every: time.Hour},
		failedCancels: logsink.Throttle[struct{}]{Every: logInterval},
	}
}

// SessionsTrimmed notifies the server that the given number of idle sessions have released their caches. Once
// enough sessions have done so, the server returns the freed memory to the OS.
func (s *Server) SessionsTrimmed(sessions int) { s.idleGC.count(sessions) }

// Stats holds connection counts.
type Stats struct {
	Accepted uint64 // total since startup, including connections that never got a session
	Pending  int    // connections that have not been authenticated yet
	Sessions int
}

// Stats returns the current connection counts.
func (s *Server) Stats() Stats {
	return Stats{Accepted: s.accepted.Load(), Pending: s.pending.len(), Sessions: s.registry.len()}
}

// adminShutdown returns the error with which PostgreSQL terminates sessions on shutdown.
func adminShutdown() *sqlstate.Error {
	return sqlstate.Fatalf(sqlstate.AdminShutdown, "terminating connection due to administrator command")
}

// drainTimeout is how long a shutdown lets running statements continue. An interrupted nextval call would skip the
// value that is on its way from the leader.
const drainTimeout = time.Second

// Drain stops accepting connections, and makes every session end with SQLSTATE 57P01 (admin_shutdown) after its running
// statement. It does not wait.
func (s *Server) Drain() {
	s.stopAccepting()
	s.pending.closeAll()
	for _, c := range s.registry.close() {
		c.drain()
	}
}

// Shutdown calls Drain and waits for the sessions to end. It interrupts their statements after drainTimeout, or after
// half of the time until the deadline of ctx if that is shorter. If ctx is done first, Shutdown closes the remaining
// connections and returns ctx.Err(). The sessions of those connections may still run briefly after that.
func (s *Server) Shutdown(ctx context.Context) error {
	s.Drain()

	ended := make(chan struct{})
	go func() {
		s.conns.Wait()
		close(ended)
	}()

	limit := drainTimeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}

	select {
	case <-ended:
	case <-time.After(limit):
	case <-ctx.Done():
	}

	for _, c := range s.registry.close() {
		c.terminate(adminShutdown())
	}

	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		for _, c := range s.registry.close() {
			_ = c.Conn.Close() // makes the session's next read or write fail
		}
		return ctx.Err()
	}
}

// Close closes all connections immediately, without waiting for their sessions to end.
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
	s.cancel()
	s.idleGC.stop()

	for ln := range s.listeners {
		_ = ln.Close() // makes Serve return
	}
}

// Terminate stops accepting connections, and interrupts every session at once with an error from the function cause.
// Call Shutdown afterward to wait for the sessions to end.
func (s *Server) Terminate(cause func() *sqlstate.Error) {
	s.stopAccepting()
	for _, c := range s.registry.close() {
		c.terminate(cause())
	}
}
