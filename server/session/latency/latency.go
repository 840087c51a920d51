// Package latency keeps sampled histograms of the duration of nextval.
//
// Reading the clock takes longer than a typical nextval, so a busy server times only some calls. The decision to
// time a call is made before the call runs, from a hash that is unrelated to its duration. A call that is timed with
// probability 1/n is counted n times. The expected count of every bucket therefore equals the true count, even while
// the sampling rate changes.
package latency

import (
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// These histograms cover all sessions of this process. They are global so that sessions need no pointer to them. Each
// has its own sampling rate, so a flood of plain calls does not hide the few slow calls with a key.
var (
	Plain Histogram // Calls without a key, including ranges.
	Keyed Histogram // Calls with a key.
)

// ReadAll is like Histogram.Read for the sum of Plain and Keyed.
func ReadAll() (count uint64, seconds float64, buckets map[float64]uint64) {
	count, seconds, buckets = Plain.Read()
	keyedCount, keyedSeconds, keyedBuckets := Keyed.Read()
	for bound, n := range keyedBuckets {
		buckets[bound] += n
	}
	return count + keyedCount, seconds + keyedSeconds, buckets
}

// bounds holds the inclusive upper bounds of the buckets.
var bounds = func() (list []time.Duration) {
	for decade := 100 * time.Nanosecond; decade <= 10*time.Second; decade *= 10 {
		list = append(list, decade, decade*5/2, decade*5)
	}
	return list
}()

// The sampling rate is halved after every samplesPerStep samples, and each halving is undone after stepLifetime. The
// first halving has no effect, so that every call is timed on a server with a low load. The number of samples per
// second grows only with the logarithm of the load.
const (
	samplesPerStep = 256
	stepLifetime   = time.Second
)

// Histogram counts calls by duration. The zero value is ready to use.
type Histogram struct {
	// Every call reads mask, so the padding keeps frequently written data out of its cache line.
	_    [64]byte
	mask atomic.Uint64 // One in mask+1 calls is timed.
	_    [64]byte

	mu      sync.Mutex
	samples uint64
	steps   int        // Number of halvings of the sampling rate that have not expired.
	counts  [32]uint64 // Estimated calls per bucket. The bucket after the last bound has no upper limit.
	seconds float64    // Estimated total duration.
	// afterFunc replaces time.AfterFunc in tests.
	afterFunc func(time.Duration, func())
}

// Weight decides whether to time a call. It returns 0 if the call is not to be timed, and otherwise the weight to
// pass to Observe. The key must differ from call to call; a counter is sufficient.
func (h *Histogram) Weight(key uint64) uint64 {
	// Hash the key, because sampling every nth call would follow periodic patterns such as the refills of a CACHE.
	key *= 0xa0761d6478bd642f
	high, low := bits.Mul64(key, key^0xe7037ed1a0b428db)
	if mask := h.mask.Load(); (high^low)&mask == 0 {
		return mask + 1
	}
	return 0
}

// Observe records the duration of a timed call.
func (h *Histogram) Observe(d time.Duration, weight uint64) {
	bucket, _ := slices.BinarySearch(bounds, d)
	h.mu.Lock()
	defer h.mu.Unlock()

	h.counts[bucket] += weight
	h.seconds += d.Seconds() * float64(weight)

	h.samples++
	if h.samples%samplesPerStep != 0 {
		return
	}

	h.addSteps(1)
	if h.afterFunc != nil {
		h.afterFunc(stepLifetime, h.expireStep)
	} else {
		time.AfterFunc(stepLifetime, h.expireStep)
	}
}

func (h *Histogram) expireStep() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.addSteps(-1)
}

// addSteps changes the sampling rate. The caller must hold h.mu.
func (h *Histogram) addSteps(n int) {
	h.steps += n
	h.mask.Store(1<<max(0, h.steps-1) - 1)
}

// Read returns the estimated number of calls and their total duration in seconds. The map gives, for each bucket's
// upper bound in seconds, the number of calls that took at most that long.
func (h *Histogram) Read() (count uint64, seconds float64, buckets map[float64]uint64) {
	buckets = make(map[float64]uint64, len(bounds))
	h.mu.Lock()
	defer h.mu.Unlock()

	for i, bound := range bounds {
		count += h.counts[i]
		buckets[float64(bound)/float64(time.Second)] = count
	}

	return count + h.counts[len(bounds)], h.seconds, buckets
}
