// Package keyed holds the parts of keyed allocation that are not replicated: the queue in which a node combines its
// sessions' calls into one Raft log entry, the leader's memory limit, and the clock that ages idempotent requests.
//
// # Invariants
//
//   - A node has at most one batch in flight. Calls that arrive in the meantime form the next batch.
//   - The calls of one Ticket are adjacent in their batch, and keep their order.
//   - A Ticket can be withdrawn only while it is certain that no log entry contains it.
//   - Every Ticket completes exactly once, in Ticket.complete.
package keyed

import (
	"slices"
	"sync"
	"time"

	"seqd/engine"
	"seqd/raftfsm/gather"
)

// Ticket is the request of one session: one call, or the calls of a pipeline.
type Ticket struct {
	// Results has one element per call, unless Err is set. Both are valid once Done has delivered a value.
	Results []engine.KeyResult
	Err     error

	queue    *Queue
	wake     func() // Called when the ticket has completed; may be nil.
	calls    []engine.KeyCall
	keys     int       // Number of keys in all calls.
	added    time.Time // When the ticket joined the queue.
	canceled error     // Why the session no longer wants the values, or nil. Guarded by Queue.mu.
	done     chan struct{}
}

// Done returns a channel that delivers one value when the ticket has completed.
func (t *Ticket) Done() <-chan struct{} { return t.done }

func (t *Ticket) complete(results []engine.KeyResult, err error) {
	t.Results, t.Err = results, err
	t.queue.gather.Leave()
	t.done <- struct{}{}
	if t.wake != nil {
		t.wake()
	}
}

// Batch is the content of one Allocate command.
type Batch struct {
	Calls   []engine.KeyCall
	tickets []*Ticket
	taken   time.Time
}

// Queue combines tickets into batches. Sessions call Add and Ticket.Cancel. One goroutine, the sender, calls Take in a
// loop and passes each batch to either Complete or Retry. The zero value is an empty queue.
type Queue struct {
	mu      sync.Mutex
	waiting []*Ticket
	sending bool // A sender is running.
	gather  gather.Group
}

// Add queues the calls. The caller can reuse the slice once the ticket has completed, but must never modify the keys.
// If start is true, no sender is running, and the caller must start one. If wake is not nil, it is called when the
// ticket has completed, and must not block.
func (q *Queue) Add(calls []engine.KeyCall, wake func()) (t *Ticket, start bool) {
	t = &Ticket{queue: q, wake: wake, calls: calls, added: time.Now(), done: make(chan struct{}, 1)}
	for i := range calls {
		t.keys += len(calls[i].Keys)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, t)
	q.gather.Join()
	start, q.sending = !q.sending, true
	return t, start
}

// Cancel completes a waiting ticket with the given error. A ticket that is in flight keeps its outcome, and gets the
// error only if its batch turns out not to have been proposed. In either case the caller must wait for Done.
func (t *Ticket) Cancel(cause error) {
	q := t.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	t.canceled = cause
	if i := slices.Index(q.waiting, t); i >= 0 {
		q.waiting = slices.Delete(q.waiting, i, i+1)
		t.complete(nil, cause)
	}
}

// Take returns the next batch, which has at most engine.MaxAllocate keys unless its first ticket has more. If the
// result is nil, the queue is empty and the sender must exit.
func (q *Queue) Take() *Batch {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := q.fitting()
	if n == 0 {
		q.sending = false
		return nil
	}
	b := &Batch{Calls: make([]engine.KeyCall, 0, n), tickets: slices.Clone(q.waiting[:n]), taken: time.Now()}
	for _, t := range b.tickets {
		b.Calls = append(b.Calls, t.calls...)
	}
	q.waiting = slices.Delete(q.waiting, 0, n)
	return b
}

// fitting returns the number of waiting tickets that fit in the next batch.
func (q *Queue) fitting() int {
	keys := 0
	for i, t := range q.waiting {
		if keys += max(t.keys, len(t.calls)); keys > engine.MaxAllocate && i > 0 {
			return i
		}
	}
	return len(q.waiting)
}

// Complete delivers the outcome of a batch: either one result per call, or an error for all of them. It may then
// wait briefly, so that the sessions can join the next batch.
func (q *Queue) Complete(b *Batch, results []engine.KeyResult, err error) {
	defer q.gather.Pause(time.Since(b.taken))
	for _, t := range b.tickets {
		if err != nil {
			t.complete(nil, err)
			continue
		}
		n := len(t.calls)
		t.complete(results[:n:n], nil)
		results = results[n:]
	}
}

// Retry returns a batch that was certainly not proposed to the front of the queue. Canceled tickets complete with
// their own error. All tickets that have waited for at least the timeout complete with the error "expired".
func (q *Queue) Retry(b *Batch, timeout time.Duration, expired error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	q.waiting = slices.DeleteFunc(append(b.tickets, q.waiting...), func(t *Ticket) bool {
		switch {
		case t.canceled != nil:
			t.complete(nil, t.canceled)
		case now.Sub(t.added) >= timeout:
			t.complete(nil, expired)
		default:
			return false
		}
		return true
	})
}
