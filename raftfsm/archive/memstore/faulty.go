package memstore

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"seqd/raftfsm/archive"
)

// Faulty is one node's connection to a store.
type Faulty struct {
	archive.Store
	Down    atomic.Bool   // Survey and Append fail.
	Rejects atomic.Bool   // Survey fails with ErrRejected. Append works, as it does on an open connection.
	Delay   time.Duration // How long Survey takes.
	Alias   string        // If set, the node reaches the store under this name.
	// OnAppend, if set, replaces Append. Its argument performs the real one.
	OnAppend atomic.Pointer[func(store func() error) error]
}

// ErrDown is the error of a Faulty that is down.
var ErrDown = errors.New("connection refused")

// ErrRejected is the error of a Faulty that rejects new connections.
var ErrRejected = errors.New("wrong password")

// Target implements archive.Store.
func (f *Faulty) Target() string { return cmp.Or(f.Alias, f.Store.Target()) }

// Survey implements archive.Store.
func (f *Faulty) Survey(ctx context.Context, patience time.Duration) (archive.Survey, error) {
	if f.Down.Load() {
		return archive.Survey{}, ErrDown
	}
	if f.Rejects.Load() {
		return archive.Survey{}, ErrRejected
	}

	if f.Delay > 0 {
		select {
		case <-time.After(f.Delay):
		case <-ctx.Done():
			return archive.Survey{}, ctx.Err()
		}
	}

	return f.Store.Survey(ctx, patience)
}

// Append implements archive.Store.
func (f *Faulty) Append(ctx context.Context, at archive.Place, previous archive.Link, row archive.Row) error {
	if f.Down.Load() {
		return ErrDown
	}

	store := func() error { return f.Store.Append(ctx, at, previous, row) }
	if hook := f.OnAppend.Load(); hook != nil {
		return (*hook)(store)
	}

	return store()
}
