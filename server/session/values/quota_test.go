package values

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// TestQuotaIsShared checks that waiting sessions get equal shares regardless of the size of their requests, and
// that their total does not exceed the rate.
func TestQuotaIsShared(t *testing.T) { synctest.Test(t, testQuotaIsShared) }

func testQuotaIsShared(t *testing.T) {
	defer time.Sleep(time.Second) // Let the goroutine that distributes the quota exit.

	const rate = 2000
	var q Quota
	if err := q.take(t.Context(), rate, rate); err != nil { // Use up the initial burst.
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()

	began := time.Now()
	got := make(chan int)
	for _, step := range []uint64{1, 1, 50} {
		go func() {
			n := 0
			// A canceled session stops. It would otherwise get, without waiting, what the others have returned.
			for ctx.Err() == nil && q.take(ctx, step, rate) == nil {
				n += int(step)
			}
			got <- n
		}()
	}

	huge := make(chan error)
	go func() { huge <- q.take(ctx, 1<<40, rate) }()
	sum := 0
	for range 3 {
		n := <-got
		sum += n
		if n < 50 {
			t.Errorf("a session got %d values", n)
		}
	}

	if err := <-huge; !errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
	if most := int(time.Since(began).Seconds() * rate); sum > most {
		t.Errorf("%d values were allocated, want at most %d", sum, most)
	}

	q.mu.Lock()
	defer q.mu.Unlock()

	if len(q.queue) > 0 || q.free < 1 {
		t.Errorf("%d waiters and %v free quota; want unused quota to be returned", len(q.queue), q.free)
	}
}
