package gather

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

var errCanceled, errExpired = errors.New("canceled"), errors.New("expired")

// add queues a ticket whose size is its value.
func add(q *Queue[int], size int) (t *Ticket[int], start bool) {
	t = &Ticket[int]{Value: size}
	return t, q.Add(t, size, nil)
}

// succeed completes a batch, and returns its values.
func succeed(batch []*Ticket[int]) (values []int) {
	for _, t := range batch {
		values = append(values, t.Value)
		t.Complete(nil)
	}
	return values
}

func wantCompleted(t *testing.T, name string, x *Ticket[int], err error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if completed := x.Await(ctx, nil); !completed || x.Err != err {
		t.Errorf("%s: completed is %v and the error is %v, want it completed with %v", name, completed, x.Err, err)
	}
}

func TestBatches(t *testing.T) {
	var q Queue[int]
	for i, size := range []int{1, 2, 7, 1, 11, 1} {
		if _, start := add(&q, size); start != (i == 0) {
			t.Errorf("ticket %d starts a sender: %v", i, start)
		}
	}

	for _, want := range [][]int{{1, 2, 7}, {1}, {11}, {1}, nil} {
		if got := succeed(q.Take(10)); !slices.Equal(got, want) {
			t.Errorf("got the batch %v, want %v", got, want)
		}
	}

	if _, start := add(&q, 1); !start {
		t.Error("no sender starts after the queue was empty")
	}
}

func TestCancelAndRequeue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue[int]
		old, _ := add(&q, 1)
		time.Sleep(time.Second)
		notSent, _ := add(&q, 2)
		sent, _ := add(&q, 3)
		batch := q.Take(10)
		waiting, _ := add(&q, 4)
		add(&q, 5)
		waiting.Cancel(errCanceled)
		wantCompleted(t, "waiting", waiting, errCanceled)
		go notSent.Cancel(errCanceled)
		synctest.Wait()
		q.Requeue(batch)
		q.Expire(time.Second, errExpired)
		wantCompleted(t, "not sent", notSent, errCanceled)
		wantCompleted(t, "old", old, errExpired)
		batch = q.Take(10)
		go sent.Cancel(errCanceled)
		synctest.Wait()
		q.Expire(0, errExpired)

		if got := succeed(batch); !slices.Equal(got, []int{3, 5}) {
			t.Errorf("the second batch is %v", got)
		}

		wantCompleted(t, "sent", sent, nil)
	})
}

func TestAbandon(t *testing.T) {
	var q Queue[int]
	var served, answered, failed, waiting Ticket[int]
	wakes := 0
	for _, x := range []*Ticket[int]{&served, &answered, &failed, &waiting} {
		q.Add(x, 1, func() { wakes++ })
	}

	batch := q.Take(3)
	served.Complete(nil)
	if served.Abandon() || !answered.Abandon() || !failed.Abandon() || !waiting.Abandon() {
		t.Error("Abandon must fail only for the completed ticket")
	}

	answered.Complete(nil)
	q.Requeue(batch[2:])
	if wakes != 1 || q.Len() != 0 || q.group.waiting != 0 {
		t.Errorf("%d wake-ups, %d tickets in the queue, %d counted as waiting", wakes, q.Len(), q.group.waiting)
	}
}

// TestReuse checks that all waiters of a ticket wake, and that its next use waits for its own result and
// allocates nothing.
func TestReuse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue[int]
		x, _ := add(&q, 1)
		for range 3 {
			go wantCompleted(t, "shared", x, errExpired)
		}

		synctest.Wait()
		q.Expire(0, errExpired)
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		q.Add(x, 1, nil)
		if x.Await(ctx, nil) || x.Err != nil {
			t.Error("the ticket has the result of its previous use")
		}

		n := testing.AllocsPerRun(10, func() {
			q.Take(1)[0].Complete(nil)
			x.Await(ctx, nil)
			q.Add(x, 1, nil)
		})
		if n != 0 {
			t.Errorf("%v allocations per request", n)
		}
	})
}

// runClients runs clients that call in a loop, and returns the number of batches and the elapsed virtual time.
func runClients(t *testing.T, clients, rounds int) (batches int, took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue[int]
		send := func() {
			for batch := q.Take(clients); len(batch) > 0; batch = q.Take(clients) {
				time.Sleep(time.Millisecond)
				batches++
				succeed(batch)
				q.Pause()
			}
		}

		began := time.Now()
		done := make(chan struct{})
		for i := range clients {
			go func() {
				for round := range rounds {
					time.Sleep(time.Duration((i+round)%clients) * 10 * time.Microsecond)
					x, start := add(&q, 1)
					if start {
						go send()
					}
					x.Await(t.Context(), nil)
				}

				done <- struct{}{}
			}()
		}

		for range clients {
			<-done
		}

		took = time.Since(began)
		time.Sleep(time.Second) // Let the sender exit.
	})

	return batches, took
}

func TestClientsShareBatches(t *testing.T) {
	if batches, _ := runClients(t, 32, 100); batches > 140 {
		t.Errorf("32 clients needed %d batches for 100 calls each", batches)
	}
	if _, took := runClients(t, 1, 100); took != 100*time.Millisecond {
		t.Errorf("100 commits of 1 ms took %v for a single client", took)
	}
}
