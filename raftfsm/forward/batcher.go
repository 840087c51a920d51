package forward

import (
	"context"
	"slices"
	"sync"

	"seqd/raftfsm/allocator"
	"seqd/raftfsm/gather"
)

// batcher collects the sessions that are waiting for values of one sequence, and sends their requests to the leader in
// batches. It holds no values, and the leader orders the requests, so a sequence can get a new batcher at any time. The
// previous one still finishes its requests.
type batcher struct {
	s     *Sequence
	queue gather.Queue[valueRequest]
	// Only the queue's sender uses these slices. They have one element for each fetch in the batch.
	owners  []uint64
	fetches []allocator.Fetch
}

// maxBatchers is the number of sequences that keep their batcher. An idle sequence thus loses it eventually.
const maxBatchers = 1024

// batchers lists the sequences that have a batcher.
type batchers struct {
	mu     sync.Mutex
	ring   [maxBatchers]*Sequence
	oldest int // Index into ring.
}

// keepBatcher returns the sequence's batcher. If it has to create one, it takes the oldest away from its sequence.
func (s *Sequence) keepBatcher() *batcher {
	if x := s.batcher.Load(); x != nil {
		return x
	}

	all := &s.b.batchers
	all.mu.Lock()
	defer all.mu.Unlock()

	if x := s.batcher.Load(); x != nil {
		return x
	}
	if oldest := all.ring[all.oldest]; oldest != nil {
		oldest.batcher.Store(nil)
	}
	all.ring[all.oldest] = s
	all.oldest = (all.oldest + 1) % maxBatchers

	x := &batcher{s: s}
	s.batcher.Store(x)
	return x
}

func (x *batcher) sendRequests() {
	sendBatches(context.Background(), x.s.b, &x.queue, maxBatch, x.s.b.waitLimit, x.fetchBatch)
}

// fetchBatch makes one attempt to get values for a batch of sessions. It completes the requests that the leader has
// answered, and returns the others to be sent again. That includes a request whose reply was lost, because repeating it
// only skips values. The returned list reuses the memory of batch, and cause is the error of its last request.
//
// If nothing must be sent again, a follower then pauses briefly, so that the clients that it has just served can join
// the next batch.
func (x *batcher) fetchBatch(
	r *route, batch []*gather.Ticket[valueRequest],
) (failed []*gather.Ticket[valueRequest], cause error) {
	x.owners = x.owners[:0]
	for _, t := range batch {
		for range t.Value.fetches {
			x.owners = append(x.owners, t.Value.owner)
		}
	}

	x.fetches = slices.Grow(x.fetches[:0], len(x.owners))[:len(x.owners)]
	err := x.s.nextBatch(r, x.owners, x.fetches)

	// Each session receives its own fetches, which follow those of the previous session.
	failed = batch[:0]
	fetches := x.fetches
	for _, t := range batch {
		f := allocator.Fetch{Err: err}
		if err == nil {
			f = mergeFetches(fetches[:t.Value.fetches])
			fetches = fetches[t.Value.fetches:]
		}
		if retryable(f.Err) {
			failed = append(failed, t)
			cause = f.Err
			continue
		}

		t.Value.block = f.Block
		t.Value.epoch = f.Epoch
		t.Complete(f.Err)
	}

	if cause == nil && !x.s.b.Leads() { // On the leader, the allocator fills its own batches.
		x.queue.Pause()
	}

	return failed, cause
}
