package server

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

var here, there = netip.MustParsePrefix("192.0.2.1/32"), netip.MustParsePrefix("192.0.2.2/32")

// comes adds a client to the queue. The returned channel receives its slot, or is closed if the client is refused.
func comes(l *authQueue, from netip.Prefix) chan *slot {
	began := make(chan *slot, 1)
	go func() {
		if t, err := l.acquire(context.Background(), from, time.Second); err == nil {
			began <- t
		} else {
			close(began)
		}
	}()

	synctest.Wait()
	return began
}

func testQueue(places, waiting int) *authQueue {
	l := newAuthQueue(waiting)
	l.capacity = places
	return l
}

// TestAuthQueueOrder checks that slots are granted in arrival order, and that a flood from one network delays only
// that network.
func TestAuthQueueOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := testQueue(1, 100)
		first := <-comes(l, here)
		var crowd []chan *slot
		for range 10 {
			crowd = append(crowd, comes(l, here))
		}

		other := comes(l, there)
		first.release()
		synctest.Wait()
		(<-crowd[0]).release()
		synctest.Wait()
		(<-other).release()

		for _, c := range crowd[1:] {
			synctest.Wait()
			(<-c).release()
		}

		if l.busy != 0 || l.waiting != 0 || len(l.lanes) != 0 || l.next.Len() != 0 {
			t.Errorf("the queue is not empty at the end: %+v", l)
		}
	})
}

// TestAuthQueueLateClients checks that an unresponsive client delays the next one only briefly, and that the delay
// grows with the number of late clients.
func TestAuthQueueLateClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := testQueue(2, 100)
		began := time.Now()
		var turns []*slot
		for _, want := range []int{0, 0, 1000, 1000, 2500, 3000, 5000} {
			turn := <-comes(l, here)
			if waited := time.Since(began); waited != time.Duration(want)*time.Millisecond {
				t.Errorf("turn %d after %v, want %d ms", len(turns), waited, want)
			}
			turns = append(turns, turn)
		}

		for _, turn := range turns {
			turn.release()
		}

		if l.late != 0 || l.busy != 0 {
			t.Errorf("%d late, %d busy", l.late, l.busy)
		}
	})
}

// TestAuthQueueFull checks that a full queue refuses the newest client in the longest lane, and that canceled
// requests are skipped.
func TestAuthQueueFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := testQueue(1, 3)
		first := <-comes(l, here)
		ctx, cancel := context.WithCancel(t.Context())
		left := make(chan error, 1)

		go func() {
			_, err := l.acquire(ctx, here, time.Second)
			left <- err
		}()

		synctest.Wait()
		second := comes(l, here)
		last := comes(l, here)
		other := comes(l, there)

		if _, ok := <-last; ok {
			t.Error("the last client was admitted to a full queue, want it refused")
		}

		cancel()
		if err := <-left; !errors.Is(err, context.Canceled) {
			t.Error(err)
		}

		first.release()
		(<-other).release()
		(<-second).release()

		if l.busy != 0 || l.waiting != 0 {
			t.Errorf("the queue is not empty at the end: %+v", l)
		}
	})
}
