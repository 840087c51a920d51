// Package sessiontest runs sessions inside a test process, directly on an engine.Store. The SQL
// packages use it to run their scenarios without building the whole program, so that go test -cover
// measures them.
//
// There is no Raft log, lock manager or authentication. A test that needs one of these belongs in
// cmd/e2e.
package sessiontest

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"seqd/engine"
	"seqd/server"
	"seqd/server/session"
	"seqd/server/session/internal/storebackend"
	"seqd/server/session/settings"
	"seqd/server/sql/budget"
)

// memoryLimit bounds the memory of statements, in bytes. It is the default of --statement-memory.
const memoryLimit = 128 << 20

// shutdownTimeout bounds how long Close waits for a session to end.
const shutdownTimeout = 20 * time.Second

// Server is an empty seqd that listens on a loopback port and requires no password.
type Server struct {
	// Directory holds the registry of the server's sessions, which also has their statistics.
	Directory *session.Directory
	// Hold begins a hold, as a restore does. No open session may have used a sequence.
	Hold func()

	listener net.Listener
	server   *server.Server
	served   chan error // Receives the result of Serve.
	shared   *handler
}

// Start starts a Server, which writes its server log to logger. The caller must close it.
func Start(logger *slog.Logger) (*Server, error) {
	return StartWrapped(logger, func(b session.Backend) session.Backend { return b })
}

// StartWrapped starts a Server whose sessions use the backend that wrap returns. A test can thus observe or delay the
// calls of the server's own backend, which wrap receives.
func StartWrapped(logger *slog.Logger, wrap func(session.Backend) session.Backend) (*Server, error) {
	return start(logger, wrap, nil)
}

func start(logger *slog.Logger, wrap func(session.Backend) session.Backend, w *watcher) (*Server, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}

	store := storebackend.New()
	directory := session.NewDirectory()
	store.Notify = directory.Sessions.Notifications.Add

	shared := session.Config{
		Directory:  directory,
		Statements: session.NewStatementCache(),
		Logger:     logger,
		Budget:     budget.NewNode(memoryLimit, memoryLimit, 1),
	}

	sessions := &handler{Config: shared, watcher: w}
	sessions.Backend = wrap(backend{store, w, shared})

	s := &Server{
		Directory: directory,
		Hold:      store.Hold,
		listener:  listener,
		served:    make(chan error, 1),
		shared:    sessions,
		server:    server.New(server.Config{Handler: sessions, Logger: logger}),
	}

	sessions.server = s.server
	go func() { s.served <- s.server.Serve(listener) }()
	return s, nil
}

// Addr returns the server's address as host:port.
func (s *Server) Addr() string { return s.listener.Addr().String() }

// Pipe returns an in-memory connection to the server. It costs much less CPU time than a socket, but it does not use
// the event loop, so its session never parks a statement.
func (s *Server) Pipe() net.Conn {
	client, conn := net.Pipe()
	go s.server.ServeConn(conn)
	return client
}

// Drain starts a shutdown that interrupts no statement. The caller must still call Close.
func (s *Server) Drain() { s.server.Drain() }

// Close terminates all sessions and stops the server. It returns an error if any memory is then still charged.
func (s *Server) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()

	err := s.server.Shutdown(ctx)
	if served := <-s.served; !errors.Is(served, server.ErrServerClosed) {
		return errors.Join(err, served)
	}
	if err != nil {
		return err
	}

	s.shared.Statements.Indexes().Clear() // A real server evicts the indexes of dropped tables in the background.
	return s.shared.Budget.CheckReleased()
}

// handler implements server.Handler. It holds the configuration that all sessions share.
type handler struct {
	session.Config
	server  *server.Server
	watcher *watcher
}

func (h *handler) Begin(c *server.Client) (server.Session, error) {
	cfg := h.Config
	cfg.Conn = c.Conn
	cfg.PID = c.PID
	cfg.Secret = c.Secret
	cfg.Address, cfg.Port = session.SplitAddress(c.Conn.RemoteAddr())
	cfg.User = c.Startup.User
	cfg.Database = c.Startup.Database
	cfg.Options = c.Startup.Options

	for _, p := range c.Startup.Parameters {
		cfg.Parameters = append(cfg.Parameters, settings.Parameter(p))
	}

	s, err := session.New(cfg)
	if err != nil {
		return nil, err
	}

	watch(h.watcher, "session", s, h.server)
	c.OnCancel(s.Cancel)
	c.OnTerminate(s.Terminate)
	return s, nil
}

// backend implements session.Backend.
type backend struct {
	*storebackend.Backend
	watcher *watcher
	shared  session.Config // Everything that the sessions share, except the backend.
}

func (b backend) Commit(ctx context.Context, owner uint64, c *engine.Commit) (engine.Result, error) {
	r, err := b.Backend.Commit(ctx, owner, c)
	if b.watcher != nil && c != nil {
		watch(b.watcher, "version of the catalog", b.Catalog(), b.shared)
		watch(b.watcher, "version of the rows", b.Contents(), b.shared)
	}
	return r, err
}
