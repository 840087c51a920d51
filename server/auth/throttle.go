package auth

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"seqd/protocol/sqlstate"
	"seqd/server"
)

// errWrong means that the password was incorrect.
var errWrong = errors.New("wrong password")

// limits configures the rate limit on password guessing.
type limits struct {
	free   int           // number of wrong passwords that are answered without a delay
	step   time.Duration // additional delay for each further failure
	max    time.Duration // maximum delay
	forget time.Duration // interval at which the failure count decreases by one
	slots  int           // maximum number of attempts being checked or delayed at once
	// Maximum number of attempts that may wait for a slot; enforced only after more than "free" failures.
	queue int
}

var (
	// pairLimits applies to each combination of user name and client address. It limits sustained guessing to one
	// attempt per second.
	pairLimits = limits{
		free:   3,
		step:   250 * time.Millisecond,
		max:    4 * time.Second,
		forget: 30 * time.Second,
		slots:  4,
		queue:  16,
	}
	// addressLimits applies to each client address. It prevents an attacker from trying thousands of user names.
	// Users who have logged in from the address before are exempt.
	addressLimits = limits{
		free:   50,
		step:   20 * time.Millisecond,
		max:    time.Second,
		forget: 5 * time.Second,
		slots:  32,
		queue:  64,
	}
)

// Sizes of the LRU caches of (user, address) pairs and of addresses. They bound the memory that an attacker can
// consume.
const (
	pairsMax     = 1 << 15
	addressesMax = 1 << 13
)

// throttle slows down password guessing without affecting legitimate clients. Failed attempts delay only logins
// from the same address. Once a user has logged in from an address, other users' failures there do not delay that
// user. Accounts are never locked.
type throttle struct {
	mu        sync.Mutex
	pairs     *simplelru.LRU[pair, *bucket]
	addresses *simplelru.LRU[netip.Prefix, *bucket]
}

// pair identifies a user connecting from a particular network.
type pair struct {
	from netip.Prefix
	user string
}

func newThrottle() *throttle {
	t := &throttle{}
	t.pairs, _ = simplelru.NewLRU[pair, *bucket](pairsMax, nil)                 // fails only if the size is less than 1
	t.addresses, _ = simplelru.NewLRU[netip.Prefix, *bucket](addressesMax, nil) // fails only if the size is less than 1
	return t
}

// bucket counts the failed login attempts of one (user, address) pair or of one address.
type bucket struct {
	limits
	slot chan struct{} // semaphore that limits concurrent attempts

	mu      sync.Mutex
	wrong   int       // number of recent failures; decays over time
	counted time.Time // time when the failure count last decayed
	waiting int       // number of attempts waiting for a slot
	known   bool      // this user has logged in successfully from this address before
}

func newBucket(l limits) *bucket { return &bucket{limits: l, slot: make(chan struct{}, l.slots)} }

// attempt runs the given password check as soon as the rate limits allow. If the password is correct, it returns
// nil immediately. Otherwise it returns errWrong after a delay that grows with each failure. Any other error means
// that the check was not run.
func (t *throttle) attempt(ctx context.Context, addr netip.Addr, user string, check func() bool) error {
	own, others := t.buckets(addr, user)
	if err := own.acquire(ctx); err != nil {
		return err
	}
	defer own.release()

	if others != nil {
		if err := others.acquire(ctx); err != nil {
			return err
		}
		defer others.release()
	}

	if check() {
		own.succeeded()
		return nil
	}

	delay := own.failed()
	if others != nil {
		delay = max(delay, others.failed())
	}

	pause(ctx, delay)
	return errWrong
}

// pause sleeps for the given delay, even if the client has disconnected or its authentication has timed out.
// Otherwise an attacker could avoid the delay by guessing just before the timeout. Only a server shutdown ends the
// sleep early.
func pause(ctx context.Context, delay time.Duration) {
	timer := time.NewTimer(delay)
	defer timer.Stop()

	select {
	case <-timer.C:
	case <-ctx.Done():
		if context.Cause(ctx) == context.DeadlineExceeded {
			<-timer.C
		}
	}
}

// buckets returns the two failure counters that apply to a login attempt: one for this user at this address, and
// one for the address as a whole. The second is nil if the user has previously logged in from this address.
func (t *throttle) buckets(addr netip.Addr, user string) (own, others *bucket) {
	from := server.Network(addr)
	t.mu.Lock()
	defer t.mu.Unlock()

	key := pair{from, user}
	own, ok := t.pairs.Get(key)
	if !ok {
		own = newBucket(pairLimits)
		t.pairs.Add(key, own)
	}
	if own.isKnown() {
		return own, nil
	}

	others, ok = t.addresses.Get(from)
	if !ok {
		others = newBucket(addressLimits)
		t.addresses.Add(from, others)
	}

	return own, others
}

// acquire waits for one of the bucket's slots, which limit concurrent login attempts. To keep attempts from piling
// up, it fails instead of waiting if both of these are true: more than b.free logins have failed recently, and
// b.queue attempts are already waiting.
func (b *bucket) acquire(ctx context.Context) error {
	select {
	case b.slot <- struct{}{}:
		return nil
	default:
	}

	b.mu.Lock()
	b.age()

	if b.wrong > b.free && b.waiting >= b.queue {
		b.mu.Unlock()
		return sqlstate.Fatalf(sqlstate.TooManyConnections, "too many failed logins from this address").
			WithHint("Try again in a moment.")
	}

	b.waiting++
	b.mu.Unlock()
	defer func() {
		b.mu.Lock()
		b.waiting--
		b.mu.Unlock()
	}()

	select {
	case b.slot <- struct{}{}:
		if ctx.Err() == nil {
			return nil
		}
		b.release() // ctx was done at the same time as the slot became free
	case <-ctx.Done():
	}

	return context.Cause(ctx)
}

func (b *bucket) release() { <-b.slot }

// age decreases the failure count by one for each interval of length b.forget that has elapsed. The caller must
// hold b.mu.
func (b *bucket) age() {
	now := time.Now()
	if b.wrong == 0 {
		b.counted = now
		return
	}

	forgotten := int(now.Sub(b.counted) / b.forget)
	b.wrong = max(0, b.wrong-forgotten)
	b.counted = b.counted.Add(time.Duration(forgotten) * b.forget)
}

// failed records a wrong password and returns how long to delay the response.
func (b *bucket) failed() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.age()

	// Stop counting once the delay has reached its maximum. A higher count would not increase the delay, and would
	// only take longer to decay.
	b.wrong = min(b.wrong+1, b.free+int(b.max/b.step))
	return min(b.max, time.Duration(max(0, b.wrong-b.free))*b.step)
}

func (b *bucket) succeeded() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.known = true
}

func (b *bucket) isKnown() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.known
}
