package outage

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// caller is a thread of a program that reaches the cluster by one route.
type caller struct{ route, name string }

// ledger records the IDs that all callers receive.
type ledger struct {
	mu         sync.Mutex
	times      map[caller][]time.Time // When each expected caller received its IDs.
	owners     map[int64]caller
	duplicates []string
}

func newLedger() *ledger {
	return &ledger{times: map[caller][]time.Time{}, owners: map[int64]caller{}}
}

func (l *ledger) expect(c caller) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.times[c] = nil
}

func (l *ledger) add(c caller, id int64) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if first, seen := l.owners[id]; seen {
		l.duplicates = append(l.duplicates, fmt.Sprintf("%v and %v both received %d", first, c, id))
	}

	l.owners[id] = c
	if times, expected := l.times[c]; expected {
		l.times[c] = append(times, time.Now())
	}
}

// awaitIDs waits until every caller has received more IDs than its cache could have held at the start of the wait.
func (l *ledger) awaitIDs(t *testing.T, when string) {
	t.Helper()

	const fresh = 4
	since := time.Now()
	must.OK(t, sqltest.Retry(seqdserver.StartTimeout, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()

		var waiting []caller
		for c, times := range l.times {
			if len(times) < fresh || times[len(times)-fresh].Before(since) {
				waiting = append(waiting, c)
			}
		}

		if waiting != nil {
			return fmt.Errorf("these programs get no IDs %s: %v", when, waiting)
		}

		return nil
	}))
}

// pauses returns, for each caller, the longest time without an ID since the given time.
func (l *ledger) pauses(since time.Time) map[caller]time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()

	pauses := map[caller]time.Duration{}
	for c, times := range l.times {
		last := since
		for _, at := range append(slices.Clone(times), time.Now()) {
			if at.After(last) {
				pauses[c] = max(pauses[c], at.Sub(last))
				last = at
			}
		}
	}

	return pauses
}

func (l *ledger) checkUnique(t *testing.T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.duplicates); n > 0 {
		t.Errorf("%d duplicates, such as: %s", n, l.duplicates[0])
	}
}
