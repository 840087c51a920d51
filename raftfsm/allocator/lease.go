package allocator

import (
	"context"
	"time"
)

// A leader may have been deposed without knowing it, and a new leader may already be serving. A leader may
// therefore answer a request from memory only with proof that no new leader was serving yet. Either of two
// conditions is proof:
//
//   - The leader lease is valid. The lease is checked and the values are allocated while the sequence's mutex is
//     held. The request counts as served at the time of the check, so a later pause of the process does no harm.
//   - This leader proposed a log entry after the request began to wait, and the entry has been applied. The request
//     counts as served when that entry was committed. This condition needs no clock, so requests make progress even
//     if commits take longer than the lease lasts.
//
// An entry that was proposed before the request began proves nothing. This node may have committed that entry and
// then lost its leadership, all before the request arrived.

// Confirmed notifies the allocator that one of this leader's own log entries has been applied. This proves that the
// node was still the leader when it proposed the entry. The argument is the clock reading from just before the
// proposal. Confirmed must be called in log order, before the Applied method is called for the same entry.
func (a *Allocator) Confirmed(asked time.Duration) {
	if int64(asked) > a.confirmed.Load() {
		a.confirmed.Store(int64(asked))
	}
}

// mayServe reports whether a request that began to wait at the given time may be served from memory. That requires
// a valid leader lease, or an applied log entry that was proposed after that time.
func (a *Allocator) mayServe(at time.Duration) bool {
	return int64(at) < a.confirmed.Load() || a.lease()
}

// unconfirmed reports whether the request w must wait for proof that this node is still the leader. Only requests
// that read the sequence's position from memory need that proof.
func (s *Sequence) unconfirmed(w *waiter) bool {
	readsPosition := w.want == wantNext || w.want == wantPosition || (w.want == wantLock && !w.claimed)
	return readsPosition && !s.a.mayServe(w.at)
}

// awaitsLease reports whether the next request to be served is waiting for the leader lease to be renewed. It
// ignores requests that are blocked by another session's lock or turn.
func (s *Sequence) awaitsLease() bool {
	w := s.firstUnblocked()
	return w != nil && s.unconfirmed(w)
}

// firstUnblocked returns the first queued request that is not blocked by another session's lock or turn, or nil.
func (s *Sequence) firstUnblocked() *waiter {
	for _, w := range s.queue {
		if !s.excluded(w) {
			return w
		}
	}
	return nil
}

// wasConfirmed serves the requests that were waiting only for the leader lease.
func (s *Sequence) wasConfirmed() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inflight = false
	s.serveQueue()
}

// Confirm checks that this node is still the leader. A nil result guarantees that no newer leader had started
// serving when Confirm was called. If the leader lease is valid, Confirm returns immediately. Otherwise it waits
// until a newly proposed log entry has been applied.
func (a *Allocator) Confirm(ctx context.Context) error {
	if a.term.Load() != 0 && a.lease() {
		return nil
	}
	return a.ConfirmByLog(ctx)
}

// ConfirmByLog is like Confirm, but always waits for a newly proposed log entry, so it does not depend on any clock.
// Concurrent calls share an entry.
func (a *Allocator) ConfirmByLog(ctx context.Context) error {
	done := make(chan error, 1)
	a.work.mu.Lock()
	a.work.confirms = append(a.work.confirms, done)
	a.work.mu.Unlock()

	a.work.signal()
	if a.term.Load() == 0 {
		a.work.fail(ErrNotServing) // The allocator has stopped, so nothing would ever take the call from the queue.
	}

	tick := time.NewTicker(stallPoll)
	defer tick.Stop()

	for {
		select {
		case err := <-done:
			return err
		case <-ctx.Done():
			return canceled(ctx)
		case <-tick.C:
			if a.stalled.Load() != nil {
				return ErrNotServing // This node cannot write the entry, so another node will take over.
			}
		}
	}
}

// stallPoll is the interval at which Confirm checks whether the Raft log can still be written.
const stallPoll = 100 * time.Millisecond

// fail empties the queue. Pending Confirm calls fail with err.
func (d *workQueue) fail(err error) {
	_, confirms := d.take()
	answer(confirms, err)
}

func answer(waiting []chan error, err error) {
	for _, c := range waiting {
		c <- err
	}
}
