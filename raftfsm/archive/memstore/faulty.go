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
	Down  atomic.Bool   // Tip and Append fail.
	Delay time.Duration // How long Tip takes.
	Alias string        // If set, the node reaches the store under this name.
	// OnAppend, if set, replaces Append. Its argument performs the real one.
	OnAppend atomic.Pointer[func(store func() error) error]
}

// ErrDown is the error of a Faulty that is down.
var ErrDown = errors.New("connection refused")

// Target implements archive.Store.
func (f *Faulty) Target() string { return cmp.Or(f.Alias, f.Store.Target()) }

// Tip implements archive.Store.
func (f *Faulty) Tip(ctx context.Context) (archive.Row, time.Duration, error) {
	if f.Down.Load() {
		return archive.Row{}, 0, ErrDown
	}
	if f.Delay > 0 {
		select {
		case <-time.After(f.Delay):
		case <-ctx.Done():
			return archive.Row{}, 0, ctx.Err()
		}
	}
	return f.Store.Tip(ctx)
}

// Append implements archive.Store.
func (f *Faulty) Append(ctx context.Context, previous archive.Link, row archive.Row) error {
	if f.Down.Load() {
		return ErrDown
	}
	store := func() error { return f.Store.Append(ctx, previous, row) }
	if hook := f.OnAppend.Load(); hook != nil {
		return (*hook)(store)
	}
	return store()
}
