// Package seeded provides random generators that start from the seed in SEQD_SEED.
package seeded

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
)

// New returns a generator that is safe for concurrent use. If the test fails, it logs the seed.
func New(tb testing.TB) *rand.Rand {
	tb.Helper()

	seed := testskip.Seed(tb)
	tb.Cleanup(func() {
		if tb.Failed() {
			tb.Logf("to repeat the random choices, set SEQD_SEED=%d", seed)
		}
	})

	return rand.New(&lockedSource{source: rand.NewPCG(seed, 0)})
}

// Fork derives a generator for one goroutine. Its numbers then do not depend on how the goroutines are scheduled, and
// no shared lock hides a data race from the race detector.
func Fork(parent *rand.Rand) *rand.Rand {
	return rand.New(&lockedSource{source: rand.NewPCG(parent.Uint64(), parent.Uint64())})
}

type lockedSource struct {
	mu     sync.Mutex
	source rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Uint64()
}

// Duration returns a random duration that is at least 0 and less than limit.
func Duration(r *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(r.Int64N(int64(limit)))
}
