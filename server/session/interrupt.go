package session

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"seqd/protocol/sqlstate"
)

// interrupt is the context.Context of the statements of a session. There is one for all of them,
// which begin arms for the next statement, so that a statement costs no allocation and no lock.
type interrupt struct {
	// onWait is called by Done, since somebody calls Done only to wait. It sends the client the
	// finished answers. So only the session's own goroutine may call Done.
	onWait func()

	// turn is odd while a statement runs, and differs for each statement. Only the session's own
	// goroutine changes it.
	turn   atomic.Uint64
	raised atomic.Bool // tells without a lock whether cause is set

	mu    sync.Mutex
	cause *sqlstate.Error // why the statement has to end; nil: it may go on
	of    uint64          // the turn of the statement that cause ends
	fatal bool            // cause ends the session: it is never cleared
	done  chan struct{}   // what Done returns, closed while cause is set; nil: Done was not called
}

// begin arms the interrupt for a statement. It forgets a cancel that came too late for the
// statement before, as PostgreSQL does.
func (i *interrupt) begin() {
	t := i.turn.Load()
	i.turn.Store(t + 1 + t&1)
	if i.raised.Load() {
		i.mu.Lock()
		i.forgetOld()
		i.mu.Unlock()
	}
}

// end notes that no statement runs.
func (i *interrupt) end() {
	t := i.turn.Load()
	i.turn.Store(t + t&1)
}

// forgetOld clears the cause of an earlier statement. It keeps that of the statement which has just
// ended: guarded still has to report it.
func (i *interrupt) forgetOld() {
	if t := i.turn.Load(); i.cause != nil && !i.fatal && i.of != t && i.of+1 != t {
		i.forget()
	}
}

func (i *interrupt) forget() {
	i.cause, i.done = nil, nil
	i.raised.Store(false)
}

func (i *interrupt) raise(cause *sqlstate.Error, of uint64) {
	first := i.cause == nil
	i.cause, i.of = cause, of
	i.raised.Store(true) // before done wakes those who then ask for the cause
	if first && i.done != nil {
		close(i.done)
	}
}

// cancel stops the running statement, if there is one.
func (i *interrupt) cancel(cause *sqlstate.Error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.forgetOld()
	if t := i.turn.Load(); t%2 == 1 && i.cause == nil {
		i.raise(cause, t)
	}
}

// terminate stops the running statement, and then the session.
func (i *interrupt) terminate(cause *sqlstate.Error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if !i.fatal {
		i.fatal = true
		i.raise(cause, i.turn.Load())
	}
}

// after cancels the running statement when d has passed. stop prevents that. If the cancel has come
// but the statement ended well all the same, stop also forgets the cancel.
func (i *interrupt) after(d time.Duration, cause *sqlstate.Error) (stop func()) {
	timer := time.AfterFunc(d, func() { i.cancel(cause) })
	return func() {
		timer.Stop()
		i.mu.Lock()
		defer i.mu.Unlock()
		if i.cause == cause && !i.fatal {
			i.forget()
		}
	}
}

// pending returns the reason why the running statement has to end, or nil.
func (i *interrupt) pending() *sqlstate.Error {
	if !i.raised.Load() {
		return nil
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.forgetOld()
	return i.cause
}

// terminated returns the reason why the session has to end, or nil.
func (i *interrupt) terminated() *sqlstate.Error {
	if !i.raised.Load() {
		return nil
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.fatal {
		return i.cause
	}
	return nil
}

// waits is called before the session waits for something other than its client.
func (i *interrupt) waits() {
	if i.onWait != nil {
		i.onWait()
	}
}

// Deadline implements context.Context.
func (i *interrupt) Deadline() (time.Time, bool) { return time.Time{}, false }

// Done implements context.Context.
func (i *interrupt) Done() <-chan struct{} {
	i.waits()
	i.mu.Lock()
	defer i.mu.Unlock()
	i.forgetOld()
	if i.done == nil {
		if i.done = make(chan struct{}); i.cause != nil {
			close(i.done)
		}
	}
	return i.done
}

// Err implements context.Context.
func (i *interrupt) Err() error {
	if i.pending() != nil {
		return context.Canceled
	}
	return nil
}

// Value implements context.Context.
func (i *interrupt) Value(any) any { return nil }
