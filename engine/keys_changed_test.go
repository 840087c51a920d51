package engine

import (
	"runtime"
	"strconv"
	"testing"
)

// The index of OwnKeyChanges is not charged, so it must stay in proportion to the changes, which are. Requests with
// short, distinct keys need the most entries for their charge.
func TestOwnKeyChangesAreSmall(t *testing.T) {
	const requests = 100_000
	s := newKeyStore(t)
	tx := s.begin()
	for i := range requests {
		s.ok(tx.LoadRequest(s.seq(keyedA), strconv.Itoa(i), "r", 1, false))
	}

	live := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}

	before := live()
	own := tx.OwnKeyChanges()
	if used, charged := live()-before, tx.RowUsage().Written; used > 2*charged {
		t.Errorf("the index takes %d bytes for changes that are charged %d", used, charged)
	}

	for i := range 2 * requests {
		change := KeyChange{Kind: RequestLoaded, Sequence: keyedA, Key: strconv.Itoa(i), Request: "r"}
		if own.Has(change) != (i < requests) {
			t.Fatalf("Has(%v) = %t", change, own.Has(change))
		}
	}
}
