// Package interrupt stops the statements of a session from other goroutines.
//
// A session owns one Context and brackets each statement with Begin and End. Other goroutines stop it in four ways:
//   - Cancel and CancelAfter stop the running statement, and never a later one.
//   - Terminate stops the running statement and all later ones.
//   - Shed does one or the other to free memory, but spares a statement that is committing.
//   - Drain stops nothing, and asks the session to close once it has answered its input.
//
// A statement notices by polling Pending, by waiting on Done or, if it is parked, through SetWake.
package interrupt

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
)

// Context is the context.Context for a session's statements. One instance is reused for all statements and is
// reset by Begin, so starting a statement needs no allocation and no lock. The zero value is ready to use.
//
// Never derive a cancelable context from it, or pass it to a library that does, such as net.Dialer. See derived.go.
type Context struct {
	// OnWait flushes completed responses to the client. Done calls it, because a caller of Done is about to block.
	// Flushing is not safe for concurrent use, so only the session's own goroutine may call Done.
	OnWait func()

	// generation is a counter that identifies the current statement. It is incremented when a statement starts and
	// again when it ends, so it is odd while a statement is running. Only the session's own goroutine changes it.
	generation atomic.Uint64

	mu              sync.Mutex
	cause           *sqlstate.Error // Reason that the statement must stop, or nil.
	causeGeneration uint64          // Identifies the statement that must stop; see the generation field.
	fatal           bool            // The whole session must close, so the cause field is never cleared.
	committing      bool            // A commit is in progress, so Shed must not interrupt the statement.
	draining        bool            // The session must close once it has answered its buffered input.
	raised          atomic.Bool     // Whether cause or draining is set; can be read without holding mu.
	wake            func()          // Resumes the running statement if it is parked; otherwise nil.
	// Channel returned by Done, created on demand. It is closed when the statement must stop.
	done chan struct{}
}

// Begin resets the context for a new statement. As in PostgreSQL, a cancel request that arrived too late for the
// previous statement is ignored.
func (c *Context) Begin() {
	t := c.generation.Load()
	c.generation.Store(t + 1 + t&1)

	if c.raised.Load() {
		c.mu.Lock()
		c.forgetOld()
		c.mu.Unlock()
	}
}

// End records that no statement is running.
func (c *Context) End() {
	t := c.generation.Load()
	c.generation.Store(t + t&1)
}

// forgetOld clears a cancellation that was meant for an earlier statement. If the cancellation belongs to the
// statement that has just ended, it is kept, because the session still has to report it. The caller must
// hold mu.
func (c *Context) forgetOld() {
	if t := c.generation.Load(); c.cause != nil && !c.fatal && c.causeGeneration != t && c.causeGeneration+1 != t {
		c.forget()
	}
}

func (c *Context) forget() {
	c.cause = nil
	c.done = nil
	c.raised.Store(c.draining)
}

func (c *Context) raise(cause *sqlstate.Error, of uint64) {
	first := c.cause == nil
	c.cause = cause
	c.causeGeneration = of
	c.raised.Store(true) // Set this before closing done, because waiters read the cause as soon as they wake.

	if first && c.done != nil {
		close(c.done)
	}
	if c.wake != nil {
		c.wake()
	}
}

// SetWake sets the function that is called if the running statement must stop. It replaces Done for a parked
// statement. If the statement has already been interrupted, the function is called at once.
func (c *Context) SetWake(wake func()) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.wake = wake
	c.forgetOld()
	if wake != nil && c.cause != nil {
		wake()
	}
}

// Cancel stops the running statement, if there is one.
func (c *Context) Cancel(cause *sqlstate.Error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cancelLocked(cause)
}

func (c *Context) cancelLocked(cause *sqlstate.Error) {
	c.forgetOld()
	if t := c.generation.Load(); t%2 == 1 && c.cause == nil {
		c.raise(cause, t)
	}
}

// ClearCancel lets a statement that failed with 57014 (query_canceled) continue, and reports whether it did so. It
// clears no other cause.
func (c *Context) ClearCancel() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.fatal || c.cause == nil || c.cause.Code != sqlstate.QueryCanceled {
		return false
	}

	c.forget()
	return true
}

// Terminate stops the running statement and makes the session close.
func (c *Context) Terminate(cause *sqlstate.Error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.fatal {
		c.fatal = true
		c.raise(cause, c.generation.Load())
	}
}

// Drain makes Draining return true. It stops no statement.
func (c *Context) Drain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.draining = true
	c.raised.Store(true)
}

// Draining reports whether the session must close once it has answered its buffered input.
func (c *Context) Draining() bool {
	if !c.raised.Load() {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.draining
}

// Raised returns a flag that is set whenever Pending or Draining may have something to report. A loop that cannot
// afford a call polls this flag instead. The caller must not change it.
func (c *Context) Raised() *atomic.Bool { return &c.raised }

// Running reports whether a statement is running.
func (c *Context) Running() bool { return c.generation.Load()%2 == 1 }

// PendingNow reports whether the session has been terminated, or its running statement has been canceled.
func (c *Context) PendingNow() bool {
	return c.Terminated() != nil || (c.Running() && c.Pending() != nil)
}

// Shed cancels the running statement because memory is short. It terminates the session instead if no statement is
// running, or if terminate is true. It does nothing during a commit.
func (c *Context) Shed(cause *sqlstate.Error, terminate bool) budget.Outcome {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.forgetOld()
	t := c.generation.Load()
	switch {
	case c.committing:
		return budget.Spared
	case c.fatal:
		return budget.Terminated
	case t%2 == 1 && !terminate:
		if c.cause == nil {
			c.raise(cause, t)
		}
		return budget.Canceled
	}

	fatal := *cause
	fatal.Severity = sqlstate.SeverityFatal
	fatal.Message = "terminating connection because the server is out of memory"
	c.fatal = true
	c.raise(&fatal, t)

	return budget.Terminated
}

// BeginCommit protects the statement from Shed until EndCommit is called. If the statement has already
// been shed, it returns the cause, and the caller must not commit.
func (c *Context) BeginCommit() *sqlstate.Error {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.forgetOld()
	if c.cause != nil && c.cause.Code == sqlstate.OutOfMemory {
		return c.cause
	}

	c.committing = true
	return nil
}

// EndCommit ends the protection of BeginCommit.
func (c *Context) EndCommit() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.committing = false
}

// CancelAfter starts a timer that cancels the running statement after d. The returned function stops the timer. If
// the timer has already fired, the function withdraws the cancellation, because the statement may have succeeded
// anyway.
func (c *Context) CancelAfter(d time.Duration, cause *sqlstate.Error) (stop func()) {
	stopped := false // A timer that fires while it is being stopped must not cancel the next statement.
	timer := time.AfterFunc(d, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if !stopped {
			c.cancelLocked(cause)
		}
	})

	return func() {
		timer.Stop()
		c.mu.Lock()
		defer c.mu.Unlock()
		stopped = true
		if c.cause == cause && !c.fatal {
			c.forget()
		}
	}
}

// Pending returns the reason that the running statement must stop, or nil.
func (c *Context) Pending() *sqlstate.Error {
	if !c.raised.Load() {
		return nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.forgetOld()
	return c.cause
}

// ClientError converts err to the error to send to the client. It replaces context.Canceled by the specific reason,
// such as a statement timeout. An error without a SQLSTATE becomes XX000 (internal_error).
func (c *Context) ClientError(err error) *sqlstate.Error {
	if errors.Is(err, context.Canceled) {
		if cause := c.Pending(); cause != nil {
			return cause
		}
	}
	return sqlstate.From(err)
}

// Terminated returns the reason that the session must close, or nil.
func (c *Context) Terminated() *sqlstate.Error {
	if !c.raised.Load() {
		return nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if c.fatal {
		return c.cause
	}

	return nil
}

// BeforeWait must be called before the session blocks on anything other than its client.
func (c *Context) BeforeWait() {
	if c.OnWait != nil {
		c.OnWait()
	}
}

// Deadline implements context.Context.
func (c *Context) Deadline() (time.Time, bool) { return time.Time{}, false }

// Done implements context.Context.
func (c *Context) Done() <-chan struct{} {
	if !calledForChild() {
		c.BeforeWait()
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.forgetOld()
	if c.done == nil {
		c.done = make(chan struct{})
		if c.cause != nil {
			close(c.done)
		}
	}

	return c.done
}

// Err implements context.Context. The error wraps context.Canceled and has the text of the reason, so that the backend
// can quote that reason in an error of its own.
func (c *Context) Err() error {
	cause := c.Pending()
	if cause == nil {
		if calledForChild() {
			return context.Canceled // The caller has seen Done closed, and the context has been reset since.
		}
		return nil
	}

	err := *cause
	err.Cause = context.Canceled
	return &err
}

// Value implements context.Context. A Context has no values.
func (c *Context) Value(any) any {
	checkNotDerived()
	return nil
}
