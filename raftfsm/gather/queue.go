// Package gather combines concurrent requests into batches, such as a Raft log entry or a request to the leader.
//
// A client adds a Ticket to a Queue and waits for it. One goroutine, the sender, takes a batch of tickets, and either
// completes each of them or returns it to the queue. Only the sender knows whether a request is safe to send again.
//
// # Invariants
//
//   - A queue has at most one batch in flight. Tickets that arrive in the meantime form the next batch.
//   - A batch keeps the order of its tickets, and contains only tickets that were added before it was taken.
//   - A ticket completes exactly once.
//   - Cancel and Expire complete only tickets that are in the queue, so their errors mean that no batch in flight
//     contains the request.
package gather

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Ticket is one request in a Queue. The zero value is ready for Queue.Add. A completed ticket can be added again
// once nobody waits for it, unless it was abandoned.
type Ticket[T any] struct {
	// Value holds the request. The sender stores the result in it, and the client reads that after completion.
	Value T
	Err   error // The error with which the ticket has completed.

	queue *Queue[T]
	size  int
	added time.Time

	// The following fields are guarded by queue.mu.
	wake      func()
	completed bool
	canceled  error         // Why the client no longer wants the result, or nil.
	done      chan struct{} // Holds a token after completion. It is nil until a client has to block.
}

// Queue holds the tickets that wait for one sender. The zero value is an empty queue.
type Queue[T any] struct {
	mu      sync.Mutex
	waiting []*Ticket[T]
	sending bool // A sender is running.
	group   Group

	// Only the sender uses the following fields.
	batch []*Ticket[T]
	taken time.Time
}

// Add queues a ticket, which counts with the given size toward the limit of a batch. If wake is not nil, it is called
// when the ticket has completed, and must not block or use the queue. If the result is true, no sender is running, and
// the caller must start one.
func (q *Queue[T]) Add(t *Ticket[T], size int, wake func()) (start bool) {
	if len(t.done) > 0 {
		<-t.done
	}

	*t = Ticket[T]{Value: t.Value, queue: q, size: size, added: time.Now(), wake: wake, done: t.done}

	q.mu.Lock()
	defer q.mu.Unlock()

	q.waiting = append(q.waiting, t)
	q.group.Join()
	start = !q.sending
	q.sending = true
	return start
}

// Len returns the number of tickets that wait for the next batch.
func (q *Queue[T]) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.waiting)
}

// Await waits until the ticket has completed. It returns false if ctx is canceled or stop is closed first. It calls
// ctx.Done only if it has to block, because that call makes a session leave the event loop.
func (t *Ticket[T]) Await(ctx context.Context, stop <-chan struct{}) bool {
	t.queue.mu.Lock()
	completed := t.completed
	if !completed && t.done == nil {
		t.done = make(chan struct{}, 1)
	}
	t.queue.mu.Unlock()

	if completed {
		return true
	}

	select {
	case <-t.done:
		t.done <- struct{}{} // Leave the token for other waiters.
		return true
	case <-stop:
	case <-ctx.Done():
	}

	return false
}

// Cancel withdraws a ticket whose outcome the client must learn, and waits until it has completed. A ticket in the
// queue completes with the given error. A ticket in flight gets that error only if the sender returns it to the queue.
func (t *Ticket[T]) Cancel(cause error) {
	t.queue.mu.Lock()
	t.canceled = cause
	if t.queue.remove(t) {
		t.complete(cause)
	}
	t.queue.mu.Unlock()

	t.Await(context.Background(), nil)
}

// Abandon gives up a ticket whose result may be lost, and does not wait for a batch in flight. It returns false if the
// ticket has already completed. Otherwise wake is never called, and the client must not use the ticket again.
func (t *Ticket[T]) Abandon() bool {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()

	if t.completed {
		return false
	}

	t.queue.remove(t)
	t.wake = nil
	t.complete(nil)
	return true
}

// remove takes a ticket out of the queue, and reports whether it was there. q.mu must be held.
func (q *Queue[T]) remove(t *Ticket[T]) bool {
	i := slices.Index(q.waiting, t)
	if i >= 0 {
		q.waiting = slices.Delete(q.waiting, i, i+1)
	}
	return i >= 0
}

// Take returns the next batch, whose sizes add up to at most limit unless its first ticket is larger. The sender can
// modify the slice until the next call. If it is empty, the sender must exit.
func (q *Queue[T]) Take(limit int) []*Ticket[T] {
	clear(q.batch)
	q.mu.Lock()
	defer q.mu.Unlock()

	n := 0
	for ; n < len(q.waiting) && (n == 0 || q.waiting[n].size <= limit); n++ {
		limit -= q.waiting[n].size
	}

	q.batch = append(q.batch[:0], q.waiting[:n]...)
	q.taken = time.Now()
	batch := q.batch
	q.waiting = slices.Delete(q.waiting, 0, n)
	q.sending = n > 0
	return batch
}

// Complete delivers the result of a ticket in flight. The sender must not use the ticket afterward.
func (t *Ticket[T]) Complete(err error) {
	q := t.queue
	q.mu.Lock()
	wake := t.wake
	t.wake = nil // The call comes after the unlock, because the client needs the mutex as soon as it wakes.
	t.complete(err)
	q.mu.Unlock()

	if wake != nil {
		wake()
	}
}

// complete does nothing if the ticket was abandoned. queue.mu must be held.
func (t *Ticket[T]) complete(err error) {
	if t.completed {
		return
	}

	wake := t.wake // The client can reuse the ticket as soon as it has the token.
	t.Err = err
	t.completed = true
	t.queue.group.Leave()

	if t.done != nil {
		t.done <- struct{}{}
	}
	if wake != nil {
		wake()
	}
}

// Requeue returns tickets in flight to the front of the queue, and overwrites the slice. Canceled tickets complete
// instead. The requests must have had no effect, or only one that their clients can ignore.
func (q *Queue[T]) Requeue(tickets []*Ticket[T]) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.requeue(tickets)
}

// Postpone is like Requeue after a delay, during which the sender continues with other batches. If the sender has
// exited by then, Postpone calls send to replace it.
func (q *Queue[T]) Postpone(tickets []*Ticket[T], delay time.Duration, send func()) {
	time.AfterFunc(delay, func() {
		q.mu.Lock()
		q.requeue(tickets)
		start := !q.sending
		q.sending = true
		q.mu.Unlock()
		if start {
			send()
		}
	})
}

func (q *Queue[T]) requeue(tickets []*Ticket[T]) {
	tickets = slices.DeleteFunc(tickets, func(t *Ticket[T]) bool {
		if t.canceled == nil {
			return t.completed
		}
		t.complete(t.canceled)
		return true
	})

	q.waiting = slices.Insert(q.waiting, 0, tickets...)
}

// Expire completes the tickets in the queue that were added at least the timeout ago, with the given error.
func (q *Queue[T]) Expire(timeout time.Duration, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()

	now := time.Now()
	q.waiting = slices.DeleteFunc(q.waiting, func(t *Ticket[T]) bool {
		expired := now.Sub(t.added) >= timeout
		if expired {
			t.complete(err)
		}
		return expired
	})
}

// Pause waits briefly after the sender has completed a batch, so that its clients can join the next one; see Group.
func (q *Queue[T]) Pause() { q.group.Pause(time.Since(q.taken)) }
