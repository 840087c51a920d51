package allocator

import (
	"context"
	"slices"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// want is the type of a queued request.
type want byte

const (
	wantNext   want = iota // Allocate values.
	wantSetVal             // Wait for permission to propose a SetVal.
	wantLock               // Acquire the sequence's lock.
	wantFree               // Wait until no other session holds the lock.
)

// lockMode returns the name of the lock mode that PostgreSQL uses for this type of request.
func (w want) lockMode() string {
	if w == wantLock {
		return "ShareRowExclusiveLock"
	}
	return "RowExclusiveLock"
}

// waiter is a request in a sequence's queue.
type waiter struct {
	want  want
	owner uint64
	seq   *Sequence
	at    time.Duration // Time at which the request began to wait.
	ctx   context.Context

	// The following fields are guarded by seq.mu.
	finished bool
	blocked  bool // The request is blocked by another session's lock, and is in the wait-for graph (locks.waits).
	claimed  bool // A lock request has taken the lock, but is still waiting for a reservation or setval in flight to finish.

	done chan struct{} // Closed when the request finishes and its results are set.
	err  error
	// gathered is true for a request from StartBlock that had to wait, and thus counts in the flusher's gather.Group.
	gathered bool
	wake     func() // Called after done is closed; may be nil.
	// These fields are used only by requests for values (wantNext).
	size  uint64 // Number of values to fetch; 0 means the sequence's CACHE.
	block sequence.Block
	epoch uint64
	batch []Fetch // For a batch of nextval calls, the result slots that are not filled yet; nil for a single call.
	topUp bool    // The values are for the cache of an offline sequence; see StartTopUp.
	// planned is the wall-clock time for which values of a time-ordered sequence were reserved; see Sequence.catchUp.
	planned int64
	// The position of the sequence, returned by a successful lock request (wantLock).
	position engine.Position
}

func (w *waiter) finish(err error) {
	w.finished, w.err = true, err
	if w.blocked {
		w.seq.a.locks.unblock(w)
	}
	if w.gathered {
		w.seq.a.work.gather.Leave()
	}
	close(w.done)
	if w.wake != nil {
		w.wake()
	}
}

// Pending is a request for values that StartBlock has queued.
type Pending waiter

// Wait blocks until the request has finished, and returns the results of NextBlock. It must be called exactly once. If
// ctx is canceled first, Wait withdraws the request.
func (p *Pending) Wait(ctx context.Context) (sequence.Block, uint64, error) {
	if err := p.seq.wait(ctx, (*waiter)(p)); err != nil {
		return sequence.Block{}, 0, err
	}
	return p.block, p.epoch, nil
}

// enqueue appends a request to the sequence's queue, and then serves as many queued requests as possible. The
// "size" parameter is the number of values to allocate; 0 means the sequence's CACHE setting. s.mu must be held.
func (s *Sequence) enqueue(ctx context.Context, what want, owner, size uint64) (*waiter, error) {
	if err := s.serving(); err != nil {
		return nil, err
	}
	w := &waiter{want: what, owner: owner, size: size, seq: s, at: s.a.now(), ctx: ctx, done: make(chan struct{})}
	s.queue = append(s.queue, w)
	s.serveQueue()
	return w, nil
}

// wait blocks until the request finishes or ctx is canceled. If both happen at the same time, the request's result
// is returned, so that its values are not lost.
func (s *Sequence) wait(ctx context.Context, w *waiter) error {
	select {
	case <-w.done:
		return w.err
	default: // A call of ctx.Done tells a session that it is about to block.
	}
	select {
	case <-w.done:
		return w.err
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.finished {
		return w.err
	}
	if i := slices.Index(s.queue, w); i >= 0 {
		s.queue = slices.Delete(s.queue, i, i+1)
	}
	if w.claimed {
		s.a.locks.release(w.owner, s)
	}
	w.finish(canceled(ctx))
	s.serveQueue() // Later requests may be able to proceed now.
	return w.err
}

// canceled returns the error for a canceled context. It uses the context's cause if that is an error meant for
// clients, such as a statement timeout.
func canceled(ctx context.Context) *sqlstate.Error {
	if e := sqlstate.From(context.Cause(ctx)); e.Code != sqlstate.InternalError {
		return e
	}
	e := sqlstate.New(sqlstate.QueryCanceled, "canceling statement due to user request")
	e.Cause = context.Cause(ctx)
	return e
}

// serveQueue serves queued requests in order until one has to wait. If that request is waiting for reserved values
// or for the leader lease, serveQueue asks for a new reservation. Committing a reservation also renews the lease.
// While the sequence is locked, only the lock holder is served. s.mu must be held.
func (s *Sequence) serveQueue() {
	if s.dropped != nil {
		s.failAll(s.dropped)
		return
	}
	if len(s.queue) == 0 {
		return
	}
	short := false // A request needs more reserved values or the leader lease.
	kept := s.queue[:0]
	for i, w := range s.queue {
		if !w.claimed && w.ctx.Err() != nil {
			w.finish(canceled(w.ctx)) // Do not waste values on a canceled request.
			continue
		}
		if s.locker != 0 && w.owner != s.locker {
			if !s.block(w) {
				kept = append(kept, w)
			}
			continue
		}
		unconfirmed := s.unconfirmed(w)
		if !unconfirmed && s.serve(w) {
			continue
		}
		if short = unconfirmed || w.want == wantNext; short {
			if why := s.a.stalled.Load(); why != nil {
				short = false
				w.finish(why)
				continue
			}
		}
		kept = append(kept, w)
		// Requests are served in order, so stop at the first one that has to wait. The exception is a request that
		// has just taken the lock. Continue past it, so that the remaining requests are marked as blocked by that
		// lock.
		if !w.claimed {
			kept = append(kept, s.queue[i+1:]...)
			break
		}
	}
	clear(s.queue[len(kept):])
	s.queue = kept
	if short && !s.inflight {
		s.request()
	}
}

// serve tries to complete a request, and reports whether it finished.
func (s *Sequence) serve(w *waiter) bool {
	switch w.want {
	case wantNext:
		if w.batch != nil {
			if !s.serveBatch(w) {
				return false
			}
			w.finish(w.err)
			break
		}
		pace := s.pace
		block, ok, err := s.takeFirst(w.size, w.planned)
		if !ok && err == nil {
			return false
		}
		if w.size > 0 {
			// Restore the earlier rate measurement. One request for a large range says nothing about future demand,
			// and should not enlarge later reservations.
			s.pace = pace
		}
		w.block, w.epoch = block, s.epoch.Load()
		s.countServed(w)
		w.finish(err)
	case wantSetVal:
		s.setvals++
		w.finish(nil)
	case wantLock:
		if s.locker == 0 {
			w.claimed = true
			s.a.locks.claim(w.owner, s)
		}
		// The lock holder relies on the position staying the same, so wait for any reservation or SetVal in flight.
		if s.inflight || s.setvals > 0 {
			return false
		}
		w.position = s.position()
		s.noteGrant(w.owner, w.position)
		w.finish(nil)
	case wantFree:
		s.noteUnlocked()
		w.finish(nil)
	}
	return true
}

// block records that w is waiting for the lock holder. If that would cause a deadlock, block fails w and returns
// true.
func (s *Sequence) block(w *waiter) bool {
	if w.blocked {
		return false
	}
	w.blocked = true
	if err := s.a.locks.block(w); err != nil {
		w.finish(err)
		return true
	}
	return false
}

// failAll fails all queued requests with err.
func (s *Sequence) failAll(err *sqlstate.Error) {
	for _, w := range s.queue {
		w.finish(err)
	}
	s.queue = nil
}

// failNext fails the queued requests that depended on a failed reservation. These are the requests that are waiting
// for values or for the leader lease. Requests that are blocked by a lock stay queued.
func (s *Sequence) failNext(err error) {
	s.queue = slices.DeleteFunc(s.queue, func(w *waiter) bool {
		if (w.want != wantNext && !s.unconfirmed(w)) || (s.locker != 0 && w.owner != s.locker) {
			return false
		}
		w.finish(err)
		return true
	})
}
