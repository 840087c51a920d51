package daemon

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"seqd/cmd/seqd/daemon/sdnotify"
	"seqd/protocol/sqlstate"
	"seqd/protocol/wire"
	"seqd/server"
)

// startupListener rejects logins with 57P03 (cannot_connect_now) while the node waits for other nodes. It starts
// accepting connections only if startup is slow. Until then, clients wait in the listen backlog.
type startupListener struct {
	listeners server.Listeners
	wire      wire.Config
	logger    *slog.Logger

	mu     sync.Mutex
	closed bool
	why    string // What the node is waiting for.
	server *server.Server
	served sync.WaitGroup // Tracks the accept loops.
}

// borrowedListener wraps a listener for the temporary server that rejects logins during startup. Its Close method
// interrupts Accept but leaves the socket open, so that the real server can take it over.
type borrowedListener struct{ net.Listener }

// Close implements net.Listener.
func (b borrowedListener) Close() error { return setDeadline(b.Listener, time.Unix(1, 0)) }

func setDeadline(l net.Listener, t time.Time) error {
	// The TCP and Unix listeners of package net have this method.
	return l.(interface{ SetDeadline(time.Time) error }).SetDeadline(t)
}

// open starts accepting clients and rejecting their logins with the given reason. Later calls update the reason.
func (l *startupListener) open(why string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.why = why
	if l.closed || l.server != nil {
		return
	}

	l.server = server.New(server.Config{Authenticator: l, Wire: l.wire, Logger: l.logger})
	for _, listener := range l.listeners {
		// Serve returns when startupListener.close is called.
		l.served.Go(func() { _ = l.server.Serve(borrowedListener{listener}) })
	}
}

// waitForOthers is called when the node must wait for other nodes. It starts rejecting logins. It also tells
// systemd that the service is ready, although the node cannot serve yet. Otherwise "systemctl start" would block,
// and a script that starts the nodes one by one would hang.
func (l *startupListener) waitForOthers(what string) {
	l.open(what)
	notifySystemd(l.logger, sdnotify.Ready, sdnotify.Status(what))
}

// close disconnects the remaining clients and releases the listeners for the real server.
func (l *startupListener) close() {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.closed = true
	if l.server == nil {
		return
	}

	_ = l.server.Close() // These clients have no sessions, so nothing is lost.
	l.served.Wait()
	for _, listener := range l.listeners {
		// This fails only if the listener is closed. The real server then stops with that error.
		_ = setDeadline(listener, time.Time{})
	}
}

// Authenticate implements server.Authenticator.
func (l *startupListener) Authenticate(context.Context, *server.Client) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return sqlstate.Fatalf(sqlstate.CannotConnectNow, "the database system is starting up: %s", l.why)
}

// Admit implements server.Authenticator.
func (l *startupListener) Admit(*server.Client, int) error { return nil }
