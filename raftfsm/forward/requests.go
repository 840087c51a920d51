package forward

import (
	"context"
	"sync"

	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
)

// windowMax is the maximum difference between the serial numbers of this node's oldest and newest requests in
// flight. The state machine remembers only the last 2*windowMax results for each server process. The limit ensures
// that a retried request still finds its result there.
const windowMax = 2048

// requests assigns request IDs, and tracks which of them may still be retried.
type requests struct {
	gateway uint64

	mu     sync.Mutex
	next   uint64 // Serial number for the next request ID.
	low    uint64 // All requests with a serial number below this one have finished.
	active map[uint64]bool
	moved  chan struct{} // Closed when the oldest request in flight finishes.
}

func (q *requests) init(gateway uint64) {
	q.gateway = gateway
	q.next = 1
	q.low = 1
	q.active = map[uint64]bool{}
	q.moved = make(chan struct{})
}

// begin returns the serial number for a new request ID. If the oldest request in flight is windowMax or more
// numbers behind, begin waits for it to finish.
func (q *requests) begin(ctx context.Context) (uint64, error) {
	for {
		q.mu.Lock()
		if q.next-q.low < windowMax {
			counter := q.next
			q.next++
			q.active[counter] = true
			q.mu.Unlock()
			return counter, nil
		}

		moved := q.moved
		q.mu.Unlock()

		select {
		case <-moved:
		case <-ctx.Done():
			return 0, allocator.Canceled(ctx)
		}
	}
}

// end records that a request will not be retried.
func (q *requests) end(counter uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()

	delete(q.active, counter)
	before := q.low
	for q.low < q.next && !q.active[q.low] {
		q.low++
	}

	if q.low != before {
		close(q.moved)
		q.moved = make(chan struct{})
	}
}

// id returns the full request ID for a serial number. The ID's AckBelow field tells the state machine which
// requests have finished, so that it can forget their results.
func (q *requests) id(counter uint64) codec.Request {
	q.mu.Lock()
	defer q.mu.Unlock()
	return codec.Request{Gateway: q.gateway, Counter: counter, AckBelow: q.low}
}
