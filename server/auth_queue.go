package server

import (
	"container/list"
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"seqd/protocol/eventloop"
)

// errQueueFull means that a client was refused because too many clients are already waiting.
var errQueueFull = errors.New("too many clients are waiting to log in")

// slotsPerCPU is the number of clients per CPU that may perform an expensive login step (a TLS handshake or a SCRAM
// proof) concurrently.
//
// A client spends several milliseconds of CPU time on a SCRAM proof, and clients may run on the same machine as the
// server. Without a limit, a burst of clients would compete for the CPU, and all would finish late. The limit is
// high because remote clients spend most of the step waiting for the network.
const slotsPerCPU = 32

// answerTime is the expected time for a nearby client to answer a login message during a burst of logins. It
// excludes the CPU time that the client needs to compute its answer.
const answerTime = 100 * time.Millisecond

// authQueue is a fair semaphore for the expensive login steps: the TLS handshake and the SCRAM proof. Each client
// network has its own FIFO queue, and the queues take turns. A flood from one network therefore delays only that
// network.
//
// A client that holds its slot for too long is marked late. It may continue, but it stops counting against the
// capacity, so the next client is admitted. Many late clients suggest that the machine itself is slow. The time
// limit for new clients therefore grows with the number of late clients.
type authQueue struct {
	capacity int // maximum number of slots held at once, not counting clients that have held theirs too long
	waitMax  int // maximum number of waiting clients

	mu      sync.Mutex
	busy    int // number of slots held by clients that are still within their time limit
	late    int // number of slots held by clients that have exceeded their time limit
	waiting int // number of clients waiting for a slot
	lanes   map[netip.Prefix]*lane
	next    *list.List // the per-network queues (*lane) in round-robin order; the first one gets the next slot
}

// lane is the FIFO queue of the waiting clients from one network.
type lane struct {
	from    netip.Prefix
	slots   []*slot
	element *list.Element // this queue's element in the round-robin list authQueue.next
}

// slot is one client's request to be admitted by an authQueue. Once granted, a slot counts against the queue's
// capacity until it is released or its time limit expires.
type slot struct {
	queue     *authQueue
	lateAfter time.Duration

	decided chan struct{} // closed when the slot is granted or refused
	// These fields are guarded by queue.mu.
	refused  bool
	finished bool
	timer    *time.Timer // marks the slot as late when it fires; nil until the slot is granted
	late     bool
}

func newAuthQueue(waitMax int) *authQueue {
	return &authQueue{
		capacity: slotsPerCPU * eventloop.Processors(),
		waitMax:  waitMax,
		lanes:    map[netip.Prefix]*lane{},
		next:     list.New(),
	}
}

// acquire waits for a slot, which the caller must release. If the caller holds the slot for longer than about
// lateAfter, the slot stops counting against the capacity, and the next client is admitted.
func (q *authQueue) acquire(ctx context.Context, from netip.Prefix, lateAfter time.Duration) (*slot, error) {
	s := &slot{queue: q, lateAfter: lateAfter, decided: make(chan struct{})}
	q.mu.Lock()
	q.enqueue(s, from)
	q.dispatch()
	q.mu.Unlock()

	select {
	case <-s.decided:
	case <-ctx.Done():
		s.release()
		return nil, ctx.Err()
	}

	if s.refused {
		return nil, errQueueFull
	}

	return s, nil
}

// enqueue adds a request to the queue for the client's network. If more than waitMax clients are then waiting in
// total, it refuses the newest request from the network that has the most waiting clients. The caller must hold
// q.mu.
func (q *authQueue) enqueue(s *slot, from netip.Prefix) {
	own := q.lanes[from]
	if own == nil {
		own = &lane{from: from}
		own.element = q.next.PushBack(own)
		q.lanes[from] = own
	}

	own.slots = append(own.slots, s)
	q.waiting++
	if q.waiting <= q.waitMax {
		return
	}

	longest := own
	for _, other := range q.lanes {
		if len(other.slots) > len(longest.slots) {
			longest = other
		}
	}

	last := longest.slots[len(longest.slots)-1]
	q.shorten(longest, longest.slots[:len(longest.slots)-1])
	last.refused = true
	last.finished = true
	close(last.decided)
}

// shorten replaces the requests in one client network's queue with the given slice, after a request has been
// removed. If the slice is empty, it deletes the queue.
func (q *authQueue) shorten(l *lane, rest []*slot) {
	q.waiting--
	l.slots = rest
	if len(rest) == 0 {
		q.next.Remove(l.element)
		delete(q.lanes, l.from)
	}
}

// dispatch grants slots to waiting clients while there is free capacity. The caller must hold q.mu.
func (q *authQueue) dispatch() {
	for q.busy < q.capacity && q.next.Len() > 0 {
		l := q.next.Front().Value.(*lane)
		q.next.MoveToBack(l.element)
		s := l.slots[0]
		l.slots[0] = nil
		q.shorten(l, l.slots[1:])

		if s.finished {
			continue // The client has stopped waiting.
		}

		q.busy++
		limit := s.lateAfter * time.Duration(q.capacity+q.late) / time.Duration(q.capacity)
		s.timer = time.AfterFunc(limit, s.markLate)
		close(s.decided)
	}
}

// markLate is called when a client has held its slot for too long. The slot then stops counting against the queue's
// capacity, so the next waiting client is admitted.
func (s *slot) markLate() {
	q := s.queue
	q.mu.Lock()
	defer q.mu.Unlock()

	if s.finished {
		return
	}

	s.late = true
	q.late++
	q.busy--
	q.dispatch()
}

// release frees the slot, or cancels the request if it is still waiting. It is idempotent.
func (s *slot) release() {
	q := s.queue
	q.mu.Lock()
	defer q.mu.Unlock()

	if s.finished {
		return
	}

	s.finished = true
	switch {
	case s.timer == nil:
		return
	case s.late:
		q.late--
	default:
		q.busy--
	}

	s.timer.Stop()
	q.dispatch()
}
