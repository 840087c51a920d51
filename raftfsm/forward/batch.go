package forward

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
)

// waiter is a session that is waiting for sequence values from the leader.
type waiter struct {
	seq   *Sequence
	wake  func() // Called after done is signaled; may be nil.
	owner uint64
	want  int // Number of nextval calls for which the session needs values.
	since time.Time
	gone  atomic.Bool   // The session has stopped waiting.
	done  chan struct{} // Signaled when the result has been stored in the fetch field.
	fetch allocator.Fetch
}

// join adds a session to the next batched request for sequence values. The "want" parameter is the number of nextval
// calls to serve. Their values are returned as one contiguous block.
func (s *Sequence) join(owner uint64, want int, wake func()) *waiter {
	w := s.b.waiters.Get().(*waiter)
	w.seq, w.wake, w.owner, w.want, w.since = s, wake, owner, want, time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending = append(s.pending, w)
	s.gather.Join()
	if !s.sending {
		s.sending = true
		s.b.spawn(s.sendBatches)
	}
	return w
}

// result waits for the leader's reply to w. The caller must not use w afterward.
func (s *Sequence) result(ctx context.Context, w *waiter) allocator.Fetch {
	if !received(ctx, w.done) && !s.leave(w) {
		return allocator.Fetch{Err: allocator.Canceled(ctx)}
	}
	f := w.fetch
	w.seq, w.wake, w.fetch = nil, nil, allocator.Fetch{}
	s.b.waiters.Put(w)
	return f
}

// received waits for a value from the channel, and returns false if ctx is canceled first. It calls ctx.Done only if it
// has to block, because that call makes a session leave the event loop.
func received(ctx context.Context, done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
	}
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	}
}

// leave cancels a session's wait for sequence values. It returns true if the values or an error have already
// arrived, and the caller then uses that result. If it returns false, a request in flight may still refer to w, so
// w must not be reused.
func (s *Sequence) leave(w *waiter) (served bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-w.done:
		return true
	default:
	}
	if i := slices.Index(s.pending, w); i >= 0 {
		s.pending = slices.Delete(s.pending, i, i+1)
	}
	w.gone.Store(true)
	s.gather.Leave()
	return false
}

// sendBatches sends one batch at a time until no session is waiting. Sessions that arrive while a batch is in
// flight join the next one.
func (s *Sequence) sendBatches() {
	f := &s.batch
	for {
		s.mu.Lock()
		if len(s.pending) == 0 {
			s.sending = false
			s.mu.Unlock()
			return
		}
		f.waiters = s.fillBatch(f.waiters[:0])
		s.mu.Unlock()
		began := time.Now()
		s.request(f)
		if !s.b.Leads() { // On the leader, the allocator fills its own batches.
			s.gather.Pause(time.Since(began))
		}
	}
}

// fillBatch moves waiting sessions from s.pending to the given list. It stops before the list would exceed maxBatch
// nextval calls. s.mu must be held.
func (s *Sequence) fillBatch(list []*waiter) []*waiter {
	room := maxBatch
	for _, w := range list {
		room -= w.want
	}
	n := 0
	for n < len(s.pending) && s.pending[n].want <= room {
		room -= s.pending[n].want
		n++
	}
	list = append(list, s.pending[:n]...)
	rest := copy(s.pending, s.pending[n:])
	clear(s.pending[rest:])
	s.pending = s.pending[:rest]
	return list
}

// batch is one request for values on behalf of several sessions. Its slices are reused for the next request.
type batch struct {
	waiters []*waiter
	owners  []uint64
	fetches []allocator.Fetch
}

// request gets sequence values from the leader for every session in the batch, retrying as necessary. While no
// leader is available, newly arriving sessions are added to this batch. Only one batch is sent at a time, so they
// would otherwise have to wait until this batch had timed out.
func (s *Sequence) request(f *batch) {
	var t retryState
	for {
		r := s.b.route.Load()
		s.attempt(r, f)
		failed := s.deliver(f)
		if failed == nil {
			return
		}
		t.failed(failed)
		t.pause(r, s.b.ctx.Done())
		s.mu.Lock()
		f.waiters = s.fillBatch(f.waiters)
		s.mu.Unlock()
		s.expire(f, failed)
		if len(f.waiters) == 0 {
			return
		}
	}
}

// attempt makes one attempt to fetch values for all waiters in the batch.
func (s *Sequence) attempt(r *route, f *batch) {
	f.owners = f.owners[:0]
	for _, w := range f.waiters {
		for range w.want {
			f.owners = append(f.owners, w.owner)
		}
	}
	f.fetches = slices.Grow(f.fetches[:0], len(f.owners))[:len(f.owners)]
	var err error
	switch {
	case r.self:
		s.local.NextBatch(s.b.ctx, f.owners, f.fetches)
	case r.client == nil:
		err = errLeaderUnknown
	default:
		err = s.ask(r, f)
	}
	if err != nil {
		for i := range f.fetches {
			f.fetches[i] = allocator.Fetch{Err: err}
		}
	}
}

func (s *Sequence) ask(r *route, f *batch) error {
	ctx, cancel := s.b.callContext(r, false, 0)
	defer cancel()
	p, err := s.b.ask(ctx, r, kindNext, &request{id: s.id, owners: f.owners})
	if err != nil {
		return err
	}
	if err := p.body.fetches(f.fetches); err != nil {
		return r.unreadable(err)
	}
	s.awaitApplied(p.applied, f.fetches)
	return nil
}

// awaitApplied waits until this node has applied the log entries that the leader's reply depends on. Two kinds of
// entry matter:
//   - A recent setval. Until this node applies it, sessions would mistake the new values for invalid ones and
//     discard them.
//   - A DROP. Until this node applies it, the local catalog would still list a sequence that the leader reports as
//     nonexistent.
func (s *Sequence) awaitApplied(applied uint64, fetches []allocator.Fetch) {
	var index uint64
	for i := range fetches {
		switch x := &fetches[i]; {
		case x.Err != nil && sqlstate.CodeOf(x.Err) == sqlstate.UndefinedTable:
			index = max(index, applied)
		case x.Err == nil && x.Block.First != x.Block.Last:
			// The epoch is the log index of the last command, such as setval, that set the sequence's position.
			index = max(index, x.Epoch)
		}
	}
	s.b.await(s.b.ctx, index, lagMax)
}

// deliver passes the results of one attempt to the waiting sessions. A session whose request failed with a
// retryable error stays in the batch. If there is such a session, deliver returns its error.
func (s *Sequence) deliver(f *batch) (failed error) {
	left, fetches := f.waiters[:0], f.fetches
	for _, w := range f.waiters {
		x := mergeFetches(fetches[:w.want])
		fetches = fetches[w.want:]
		switch kindOf(x.Err) {
		case failedSafe, failedLost:
			failed = x.Err
			left = append(left, w)
		default:
			s.finish(w, x)
		}
	}
	clear(f.waiters[len(left):])
	f.waiters = left
	return failed
}

// mergeFetches merges consecutive blocks of values into one block, starting with the first. It stops at an error, a
// wraparound, or a block from another epoch, and discards the remaining blocks. An error after the first block is
// ignored, because the session's next request will get the same error.
func mergeFetches(fetches []allocator.Fetch) allocator.Fetch {
	all := fetches[0]
	for i := 1; i < len(fetches) && all.Err == nil; i++ {
		if next := &fetches[i]; next.Err != nil || next.Epoch != all.Epoch || !sequence.Follows(all.Block, next.Block) {
			break
		}
		all.Block.Last = fetches[i].Block.Last
	}
	return all
}

// finish delivers a result to a waiting session. If the session has stopped waiting, the values are discarded,
// which leaves a gap in the sequence.
func (s *Sequence) finish(w *waiter, x allocator.Fetch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.gone.Load() {
		return
	}
	s.gather.Leave()
	wake := w.wake // The session may reuse w as soon as it has the result.
	w.fetch = x
	w.done <- struct{}{}
	if wake != nil {
		wake()
	}
}

// expire fails the requests of sessions that have waited longer than maxWait for a leader. If the Backend is
// closed, it fails all requests in the batch.
func (s *Sequence) expire(f *batch, failed error) {
	now, closed := time.Now(), s.b.ctx.Err() != nil
	left := f.waiters[:0]
	for _, w := range f.waiters {
		switch {
		case w.gone.Load():
		case closed || now.Sub(w.since) >= s.b.maxWait:
			s.finish(w, allocator.Fetch{Err: s.b.errNoLeader(failed)})
		default:
			left = append(left, w)
		}
	}
	clear(f.waiters[len(left):])
	f.waiters = left
}
