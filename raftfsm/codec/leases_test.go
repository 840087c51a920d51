package codec

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/engine"
)

// changeLease adds, replaces or removes a random lease of a database.
func (w *world) changeLease(rng *rand.Rand, database engine.OID) {
	w.t.Helper()
	tx := engine.Begin(w.store.Catalog(), database, nil)
	id := &engine.WorkerID{
		Pool:   "p",
		Number: rng.Int64N(8),
		Holder: engine.Holder{Role: strings.Repeat("r", rng.IntN(60))},
	}
	label := id.Object()

	_, label.Version = tx.Database().WorkerID(id.Pool, id.Number)
	if label.Version != 0 && rng.IntN(2) == 0 {
		must.OK(w.t, tx.Drop(label))
	} else {
		must.OK(w.t, tx.Put(label))
	}

	w.apply(tx.Commit())
}

// TestLeasesCountInEveryCopy checks the size of the catalog while databases with leases are copied, changed and
// dropped, and after a restart from a snapshot.
func TestLeasesCountInEveryCopy(t *testing.T) {
	var sizer engine.CatalogSizer
	w := newWorld(t)
	rng := rand.New(rand.NewPCG(1, 2))
	initial := sizer.Measure(w.store.Catalog())
	own := []engine.OID{engine.PostgresDatabase}

	for step := range 80 {
		i := rng.IntN(len(own))
		switch n := rng.IntN(10); {
		case n < 2:
			own = append(own, w.branch(own[i]))
		case n == 2 && i > 0:
			w.drop(own[i])
			own = slices.Delete(own, i, i+1)
		default:
			w.changeLease(rng, own[i])
		}

		want := initial
		for _, oid := range own {
			d, _ := w.store.Catalog().DatabaseByOID(oid)
			if oid != engine.PostgresDatabase {
				want += engine.Footprint(&d.DatabaseInfo)
			}
			for id := range d.WorkerIDs {
				want += engine.Footprint(id.Object())
			}
		}

		if got := sizer.Measure(w.store.Catalog()); got != want {
			t.Fatalf("step %d: the catalog has %d bytes, want %d", step, got, want)
		}

		restarted := restored(t, write(t, Header{}, w.store, newest))
		for d := range restarted.Catalog().Databases {
			if before, _ := w.store.Catalog().DatabaseByOID(d.OID); d.LeaseBytes() != before.LeaseBytes() {
				t.Fatalf("step %d: the leases of %s have %d bytes after a restart, want %d",
					step, d.Name, d.LeaseBytes(), before.LeaseBytes())
			}
		}
	}
}
