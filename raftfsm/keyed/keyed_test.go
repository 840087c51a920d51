package keyed

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
)

// calls returns one call for each of the given numbers of keys.
func calls(sizes ...int) (list []engine.KeyCall) {
	for _, n := range sizes {
		list = append(list, engine.KeyCall{Keys: make([]string, n)})
	}
	return list
}

// succeed completes a batch. The value of each call is its position in the batch.
func succeed(q *Queue, b *Batch) {
	results := make([]engine.KeyResult, len(b.Calls))
	for i := range results {
		results[i].Values = []int64{int64(i)}
	}
	q.Complete(b, results, nil)
}

func TestBatches(t *testing.T) {
	var q Queue
	_, start := q.Add(calls(1), nil)
	pipeline, again := q.Add(calls(1, 1), nil)
	q.Add(calls(engine.MaxAllocate), nil)
	q.Add(calls(1), nil)
	if !start || again {
		t.Errorf("senders started: %v, %v", start, again)
	}
	var sizes []int
	for b := q.Take(); b != nil; b = q.Take() {
		sizes = append(sizes, len(b.Calls))
		succeed(&q, b)
	}
	if <-pipeline.Done(); !slices.Equal(sizes, []int{3, 1, 1}) || len(pipeline.Results) != 2 || pipeline.Results[0].Values[0] != 1 {
		t.Errorf("batches of %v calls, results %v", sizes, pipeline.Results)
	}
	if _, start := q.Add(calls(1), nil); !start {
		t.Error("no sender starts after the queue was empty")
	}
}

// TestEachTicketGetsItsOwnResults checks that the results of a batch are divided as its calls were combined.
func TestEachTicketGetsItsOwnResults(t *testing.T) {
	var q Queue
	want := [][]int64{{0, 1, 2}, {3}, {4, 5}, {6}}
	var tickets []*Ticket
	for _, values := range want {
		x, _ := q.Add(calls(slices.Repeat([]int{2}, len(values))...), nil)
		tickets = append(tickets, x)
	}
	succeed(&q, q.Take())
	for i, x := range tickets {
		var got []int64
		for _, r := range x.Results {
			got = append(got, r.Values...)
		}
		if len(x.Done()) != 1 || x.Err != nil || !slices.Equal(got, want[i]) {
			t.Errorf("ticket %d has the values %v and the error %v, want it completed with %v", i, got, x.Err, want[i])
		}
	}
}

func TestCancelAndRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue
		canceled, expired := errors.New("canceled"), errors.New("expired")
		want := func(name string, x *Ticket, err error) {
			t.Helper()
			if <-x.Done(); x.Err != err {
				t.Errorf("%s: got %v, want %v", name, x.Err, err)
			}
		}
		old, _ := q.Add(calls(1), nil)
		time.Sleep(time.Second)
		inFlight, _ := q.Add(calls(1), nil)
		proposed, _ := q.Add(calls(1), nil)
		b := q.Take()
		waiting, _ := q.Add(calls(1), nil)
		waiting.Cancel(canceled)
		want("waiting", waiting, canceled)
		inFlight.Cancel(canceled)
		q.Retry(b, time.Second, expired)
		want("not proposed", inFlight, canceled)
		want("old", old, expired)
		if b = q.Take(); len(b.Calls) != 1 {
			t.Fatalf("%d calls remain", len(b.Calls))
		}
		proposed.Cancel(canceled)
		succeed(&q, b)
		want("proposed", proposed, nil)
	})
}

// runClients runs clients that call in a loop, and returns the number of batches and the elapsed virtual time.
func runClients(t *testing.T, clients, rounds int) (batches int, took time.Duration) {
	synctest.Test(t, func(*testing.T) {
		var q Queue
		send := func() {
			for b := q.Take(); b != nil; b = q.Take() {
				time.Sleep(time.Millisecond)
				batches++
				succeed(&q, b)
			}
		}
		began, done := time.Now(), make(chan struct{})
		for i := range clients {
			go func() {
				for round := range rounds {
					time.Sleep(time.Duration((i+round)%clients) * 10 * time.Microsecond)
					x, start := q.Add(calls(1), nil)
					if start {
						go send()
					}
					<-x.Done()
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

func TestSlowTickIsNotMadeUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var at []time.Duration
		began, stop := time.Now(), make(chan struct{})
		time.AfterFunc(5*time.Minute, func() { close(stop) })
		RunTicks(time.Minute, stop, func() {
			if at = append(at, time.Since(began)); len(at) == 1 {
				time.Sleep(150 * time.Second)
			}
		})
		if !slices.Equal(at, []time.Duration{60 * time.Second, 270 * time.Second}) {
			t.Errorf("ticks at %v", at)
		}
	})
}
