package auth

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"seqd/protocol/sqlstate"
)

var (
	here  = netip.MustParseAddr("192.0.2.1")
	there = netip.MustParseAddr("192.0.2.2")
)

func wrong() bool { return false }
func right() bool { return true }

// took makes one attempt and returns its duration.
func (t *throttle) took(tb *testing.T, addr netip.Addr, user string, check func() bool, want error) time.Duration {
	tb.Helper()
	began := time.Now()
	if err := t.attempt(tb.Context(), addr, user, check); err != want {
		tb.Errorf("%s at %s: %v", user, addr, err)
	}
	return time.Since(began)
}

// TestDelays checks that the first few failures are not delayed, that later ones are delayed progressively, and
// that the delay decays over time. A correct password is never delayed.
func TestDelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		th := newThrottle()
		var delays []time.Duration
		for range 25 {
			delays = append(delays, th.took(t, here, "joe", wrong, errWrong))
		}

		for i, d := range delays {
			if (i < pairLimits.free && d != 0) || (i >= pairLimits.free && (d <= 0 || d > pairLimits.max)) ||
				(i > 0 && d < delays[i-1]-2*pairLimits.step) {
				t.Errorf("delays %v", delays)
				break
			}
		}

		if last := delays[24]; last < pairLimits.max-pairLimits.step {
			t.Errorf("the delay after 25 wrong passwords is %v, want nearly the maximum", last)
		}
		if d := th.took(t, here, "joe", right, nil); d != 0 {
			t.Errorf("the correct password was delayed by %v, want 0", d)
		}

		for _, other := range []struct {
			addr netip.Addr
			user string
		}{{there, "joe"}, {here, "ann"}} {
			if d := th.took(t, other.addr, other.user, wrong, errWrong); d != 0 {
				t.Errorf("%v took %v", other, d)
			}
		}

		time.Sleep(30 * pairLimits.forget)
		if d := th.took(t, here, "joe", wrong, errWrong); d != 0 {
			t.Errorf("a wrong password was delayed by %v, want earlier failures to be forgotten", d)
		}
	})
}

// TestConcurrentGuessesAreThrottled checks that 1,000 concurrent attackers on one user get about one guess per second
// in total, and that other users are unaffected, even at the same address.
func TestConcurrentGuessesAreThrottled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		th := newThrottle()
		th.took(t, here, "ann", right, nil) // a legitimate user at the same address
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()

		var checked, refused atomic.Int64
		var crowd sync.WaitGroup
		for range 1000 {
			crowd.Go(func() {
				for ctx.Err() == nil {
					err := th.attempt(ctx, here, "joe", func() bool {
						checked.Add(1)
						return false
					})
					if sqlstate.CodeOf(err) == sqlstate.TooManyConnections {
						refused.Add(1)
						time.Sleep(10 * time.Second)
					}
				}
			})
		}

		for range 100 {
			time.Sleep(5 * time.Second)
			if d := th.took(t, here, "ann", right, nil); d != 0 {
				t.Errorf("a known user waits %v", d)
			}
			if d := th.took(t, here, "new", right, nil); d > pairLimits.max {
				t.Errorf("a new user waits %v", d)
			}
			if d := th.took(t, there, "joe", right, nil); d != 0 {
				t.Errorf("another address waits %v", d)
			}
		}

		crowd.Wait()
		if n := checked.Load(); n > 10*60*11/10+100 || n < 100 {
			t.Errorf("%d guesses in ten minutes", n)
		}
		if refused.Load() == 0 {
			t.Error("no attempt was refused, want the queue to be limited")
		}
	})
}

// TestManyNames checks that trying a password on many user names is throttled too.
func TestManyNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		th := newThrottle()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()

		var checked atomic.Int64
		var crowd sync.WaitGroup
		for i := range 100 {
			crowd.Go(func() {
				for n := 0; ctx.Err() == nil; n++ {
					_ = th.attempt(ctx, here, fmt.Sprint(i, "-", n), func() bool {
						checked.Add(1)
						return false
					})
					if n%10 == 9 {
						time.Sleep(time.Second)
					}
				}
			})
		}

		crowd.Wait()
		if n := checked.Load(); n > 2*60*40+100 {
			t.Errorf("%d guesses in two minutes", n)
		}
	})
}

// TestPool checks that many concurrent logins with the correct password all succeed.
func TestPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		th := newThrottle()
		var pool sync.WaitGroup
		for range 1000 {
			pool.Go(func() { th.took(t, here, "app", right, nil) })
		}
		pool.Wait()
	})
}

// TestMemory checks that the number of tracked pairs and addresses is bounded.
func TestMemory(t *testing.T) {
	th := newThrottle()
	for i := range pairsMax + 1000 {
		addr := netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)})
		if err := th.attempt(t.Context(), addr, "x", right); err != nil {
			t.Fatal(err)
		}
	}

	if th.pairs.Len() != pairsMax || th.addresses.Len() != addressesMax {
		t.Errorf("the throttle tracks %d pairs and %d addresses, want pairsMax and addressesMax",
			th.pairs.Len(), th.addresses.Len())
	}
}

// TestTimeoutDuringThrottling checks that the authentication timeout ends the wait for a slot but does not shorten the
// delay after a failure. A server shutdown ends both.
func TestTimeoutDuringThrottling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		th := newThrottle()
		for range 20 {
			th.took(t, here, "joe", wrong, errWrong)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		var late atomic.Int64
		var crowd sync.WaitGroup
		for range pairLimits.slots + pairLimits.queue {
			crowd.Go(func() {
				began := time.Now()
				switch err := th.attempt(ctx, here, "joe", wrong); {
				case err == context.DeadlineExceeded && time.Since(began) == time.Second:
					late.Add(1)
				case err != errWrong || time.Since(began) != pairLimits.max:
					t.Errorf("%v after %v", err, time.Since(began))
				}
			})
		}

		crowd.Wait()
		if n := late.Load(); n != int64(pairLimits.queue) {
			t.Errorf("%d of %d attempts timed out in the queue, want all", n, pairLimits.queue)
		}

		stopping, stop := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, stop)

		began := time.Now()
		if err := th.attempt(stopping, here, "joe", wrong); err != errWrong || time.Since(began) != time.Second {
			t.Errorf("during shutdown: got %v after %v, want errWrong after 1s", err, time.Since(began))
		}
	})
}
