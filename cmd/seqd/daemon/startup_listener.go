package daemon

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"seqd/cmd/seqd/daemon/sdnotify"
	"seqd/protocol/sqlstate"
	"seqd/protocol/wire"
	"seqd/server"
)

// lobby tells clients that the node is not ready, when it has to wait for other nodes.
// Before that, and if it is never opened, they wait in the listener's queue: most starts
// are over in a moment.
type lobby struct {
	listeners server.Listeners
	wire      wire.Config
	logger    *slog.Logger

	mu     sync.Mutex
	closed bool
	why    string // what the node waits for
	server *server.Server
	served sync.WaitGroup // until nobody accepts any more
}

// borrowed is a listener that outlives its server: Close only makes the server stop accepting.
type borrowed struct{ net.Listener }

// Close implements net.Listener.
func (b borrowed) Close() error { return setDeadline(b.Listener, time.Unix(1, 0)) }

func setDeadline(l net.Listener, t time.Time) error {
	return l.(interface{ SetDeadline(time.Time) error }).SetDeadline(t) // as all of package net have
}

// open lets clients in, who are told why they can't log in yet. It may be called again with
// another reason.
func (l *lobby) open(why string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.why = why; l.closed || l.server != nil {
		return
	}
	l.server = server.New(server.Config{Authenticator: l, Wire: l.wire, Logger: l.logger})
	for _, listener := range l.listeners {
		l.served.Go(func() { _ = l.server.Serve(borrowed{listener}) }) // it ends by close
	}
}

// waitForOthers opens the lobby, and tells systemd that the server has started: who starts one
// machine after the other must not have to wait for the last of them.
func (l *lobby) waitForOthers(what string) {
	l.open(what)
	tellSystemd(l.logger, sdnotify.Ready, sdnotify.Status(what))
}

// close turns the last clients away, and leaves the listeners to the server that serves them.
func (l *lobby) close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed = true; l.server == nil {
		return nil
	}
	_ = l.server.Close() // nobody in there has begun anything
	l.served.Wait()
	errs := make([]error, len(l.listeners))
	for i, listener := range l.listeners {
		errs[i] = setDeadline(listener, time.Time{})
	}
	return errors.Join(errs...)
}

// Authenticate implements server.Authenticator.
func (l *lobby) Authenticate(context.Context, *server.Client) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return sqlstate.Fatalf(sqlstate.CannotConnectNow, "the database system is starting up: %s", l.why)
}

// Admit implements server.Authenticator.
func (l *lobby) Admit(*server.Client, int) error { return nil }
