package session

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"seqd/engine/sql/budget"
	"seqd/protocol/sqlstate"
)

// interrupt is the context.Context for a session's statements. One instance is reused for all statements and is
// reset by its begin method, so starting a statement needs no allocation and no lock.
type interrupt struct {
	// onWait flushes completed responses to the client. Done calls it, because a caller of Done is about to block.
	// Flushing is not safe for concurrent use, so only the session's own goroutine may call Done.
	onWait func()

	// generation is a counter that identifies the current statement. It is incremented when a statement starts and
	// again when it ends, so it is odd while a statement is running. Only the session's own goroutine changes it.
	generation atomic.Uint64

	mu              sync.Mutex
	cause           *sqlstate.Error // Reason that the statement must stop, or nil.
	causeGeneration uint64          // Identifies the statement that must stop; see the generation field.
	fatal           bool            // The whole session must close, so the cause field is never cleared.
	committing      bool            // A commit is in progress, so the shed method must not interrupt the statement.
	draining        bool            // The session must close once it has answered its buffered input.
	raised          atomic.Bool     // Whether cause or draining is set; can be read without holding mu.
	wake            func()          // Resumes the running statement if it is parked; otherwise nil.
	done            chan struct{}   // Channel returned by Done, created on demand. It is closed when the statement must stop.
}

// begin resets the context for a new statement. As in PostgreSQL, a cancel request that arrived too late for the
// previous statement is ignored.
func (i *interrupt) begin() {
	t := i.generation.Load()
	i.generation.Store(t + 1 + t&1)
	if i.raised.Load() {
		i.mu.Lock()
		i.forgetOld()
		i.mu.Unlock()
	}
}

// end records that no statement is running.
func (i *interrupt) end() {
	t := i.generation.Load()
	i.generation.Store(t + t&1)
}

// forgetOld clears a cancellation that was meant for an earlier statement. If the cancellation belongs to the
// statement that has just ended, it is kept, because Session.runGuarded still has to report it. The caller must
// hold mu.
func (i *interrupt) forgetOld() {
	if t := i.generation.Load(); i.cause != nil && !i.fatal && i.causeGeneration != t && i.causeGeneration+1 != t {
		i.forget()
	}
}

func (i *interrupt) forget() {
	i.cause, i.done = nil, nil
	i.raised.Store(i.draining)
}

func (i *interrupt) raise(cause *sqlstate.Error, of uint64) {
	first := i.cause == nil
	i.cause, i.causeGeneration = cause, of
	i.raised.Store(true) // Set this before closing done, because waiters read the cause as soon as they wake.
	if first && i.done != nil {
		close(i.done)
	}
	if i.wake != nil {
		i.wake()
	}
}

// setWake sets the function that is called if the running statement must stop. It replaces Done for a parked
// statement. If the statement has already been interrupted, the function is called at once.
func (i *interrupt) setWake(wake func()) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.wake = wake
	if i.forgetOld(); wake != nil && i.cause != nil {
		wake()
	}
}

// cancel stops the running statement, if there is one.
func (i *interrupt) cancel(cause *sqlstate.Error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.cancelLocked(cause)
}

func (i *interrupt) cancelLocked(cause *sqlstate.Error) {
	i.forgetOld()
	if t := i.generation.Load(); t%2 == 1 && i.cause == nil {
		i.raise(cause, t)
	}
}

// terminate stops the running statement and makes the session close.
func (i *interrupt) terminate(cause *sqlstate.Error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if !i.fatal {
		i.fatal = true
		i.raise(cause, i.generation.Load())
	}
}

// drain makes isDraining return true. It stops no statement.
func (i *interrupt) drain() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.draining = true
	i.raised.Store(true)
}

// isDraining reports whether the session must close once it has answered its buffered input.
func (i *interrupt) isDraining() bool {
	if !i.raised.Load() {
		return false
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.draining
}

// running reports whether a statement is running.
func (i *interrupt) running() bool { return i.generation.Load()%2 == 1 }

// pendingNow reports whether the session has been terminated, or its running statement has been canceled.
func (i *interrupt) pendingNow() bool {
	return i.terminated() != nil || i.running() && i.pending() != nil
}

// shed cancels the running statement because memory is short. It terminates the session instead if no statement is
// running, or if terminate is true. It does nothing during a commit.
func (i *interrupt) shed(cause *sqlstate.Error, terminate bool) budget.Outcome {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.forgetOld()
	t := i.generation.Load()
	switch {
	case i.committing:
		return budget.Spared
	case i.fatal:
		return budget.Terminated
	case t%2 == 1 && !terminate:
		if i.cause == nil {
			i.raise(cause, t)
		}
		return budget.Canceled
	}
	fatal := *cause
	fatal.Severity, fatal.Message = sqlstate.SeverityFatal, "terminating connection because the server is out of memory"
	i.fatal = true
	i.raise(&fatal, t)
	return budget.Terminated
}

// beginCommit protects the statement from the shed method until endCommit is called. If the statement has already
// been shed, it returns the cause, and the caller must not commit.
func (i *interrupt) beginCommit() *sqlstate.Error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.forgetOld(); i.cause != nil && i.cause.Code == sqlstate.OutOfMemory {
		return i.cause
	}
	i.committing = true
	return nil
}

func (i *interrupt) endCommit() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.committing = false
}

// cancelAfter starts a timer that cancels the running statement after d. The returned function stops the timer. If
// the timer has already fired, the function withdraws the cancellation, because the statement may have succeeded
// anyway.
func (i *interrupt) cancelAfter(d time.Duration, cause *sqlstate.Error) (stop func()) {
	stopped := false // A timer that fires while it is being stopped must not cancel the next statement.
	timer := time.AfterFunc(d, func() {
		i.mu.Lock()
		defer i.mu.Unlock()
		if !stopped {
			i.cancelLocked(cause)
		}
	})
	return func() {
		timer.Stop()
		i.mu.Lock()
		defer i.mu.Unlock()
		if stopped = true; i.cause == cause && !i.fatal {
			i.forget()
		}
	}
}

// pending returns the reason that the running statement must stop, or nil.
func (i *interrupt) pending() *sqlstate.Error {
	if !i.raised.Load() {
		return nil
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.forgetOld()
	return i.cause
}

// terminated returns the reason that the session must close, or nil.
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

// beforeWait must be called before the session blocks on anything other than its client.
func (i *interrupt) beforeWait() {
	if i.onWait != nil {
		i.onWait()
	}
}

// Deadline implements context.Context.
func (i *interrupt) Deadline() (time.Time, bool) { return time.Time{}, false }

// Done implements context.Context.
func (i *interrupt) Done() <-chan struct{} {
	i.beforeWait()
	i.mu.Lock()
	defer i.mu.Unlock()
	i.forgetOld()
	if i.done == nil {
		i.done = make(chan struct{})
		if i.cause != nil {
			close(i.done)
		}
	}
	return i.done
}

// Err implements context.Context. The error wraps context.Canceled and has the text of the reason, so that the backend
// can quote that reason in an error of its own.
func (i *interrupt) Err() error {
	cause := i.pending()
	if cause == nil {
		return nil
	}
	err := *cause
	err.Cause = context.Canceled
	return &err
}

// Value implements context.Context.
func (i *interrupt) Value(any) any { return nil }
