package allocator

import (
	"context"
	"time"
)

// A leader may have been deposed without knowing it, and its successor may already be serving. Before the leader
// answers a request from memory, it must be sure that the answer can be ordered before everything that a successor
// does. Either of two conditions proves this:
//
//   - The leader lease is valid while the sequence's mutex is held. The request takes effect at that clock reading.
//     The values are allocated under the same mutex, so a pause of the process after the check does no harm.
//   - A log entry of this leadership was proposed after the request began to wait, and has been applied. The
//     request takes effect when that entry was committed. This condition needs no clock, so requests make progress
//     even if commits take longer than the lease lasts.
//
// An entry that was proposed before the request began proves nothing: it may have been committed, and the
// leadership lost, before the request arrived.

// Confirmed notifies the allocator that a log entry of this leadership has been applied. asked is the clock reading
// from before the entry was proposed. Confirmed must be called in log order, before Applied is called for the same
// entry.
func (a *Allocator) Confirmed(asked time.Duration) {
	if int64(asked) > a.confirmed.Load() {
		a.confirmed.Store(int64(asked))
	}
}

// mayServe reports whether a request that began to wait at the given time may be served from memory. It checks the
// two conditions described at the top of this file.
func (a *Allocator) mayServe(at time.Duration) bool {
	return int64(at) < a.confirmed.Load() || a.lease()
}

// unconfirmed reports whether w needs data from memory and must wait until leadership is confirmed.
func (s *Sequence) unconfirmed(w *waiter) bool {
	return (w.want == wantNext || (w.want == wantLock && !w.claimed)) && !s.a.mayServe(w.at)
}

// awaitsLease reports whether the first waiter that is not blocked by a lock is waiting for the leader lease.
func (s *Sequence) awaitsLease() bool {
	for _, w := range s.queue {
		if s.locker == 0 || w.owner == s.locker {
			return s.unconfirmed(w)
		}
	}
	return false
}

// wasConfirmed serves the requests that were waiting only for the leader lease.
func (s *Sequence) wasConfirmed() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inflight = false
	s.serveQueue()
}

// submit calls put to add work to the flusher's queue, and wakes the flusher.
func (a *Allocator) submit(put func(*workQueue)) {
	a.work.mu.Lock()
	put(&a.work)
	a.work.mu.Unlock()
	a.work.signal()
	if a.term.Load() == 0 {
		a.work.fail(ErrNotServing) // Stop may have drained the queue already.
	}
}

// Confirm returns nil if no successor of this leader can have served a request before the call. It returns
// immediately if the leader lease is valid. Otherwise it waits until a newly proposed log entry has been applied.
func (a *Allocator) Confirm(ctx context.Context) error {
	if a.term.Load() != 0 && a.lease() {
		return nil
	}
	done := make(chan error, 1)
	a.submit(func(d *workQueue) { d.confirms = append(d.confirms, done) })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return canceled(ctx)
	}
}

// fail empties the queue. Pending Confirm calls and tasks fail with err.
func (d *workQueue) fail(err error) {
	_, confirms, tasks := d.take()
	answer(confirms, err)
	for _, e := range tasks {
		e.end(err)
	}
}

func answer(waiting []chan error, err error) {
	for _, c := range waiting {
		c <- err
	}
}
