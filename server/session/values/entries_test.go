package values

import (
	"math/rand/v2"
	"testing"

	"seqd/engine"
)

// TestEntriesAreAMap compares the table with a Go map, for consecutive, strided and random OIDs.
func TestEntriesAreAMap(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, stride := range []uint32{0, 1, 7, 1 << 10, 1 << 20} {
		table := newEntries(rng.IntN(5))
		want := map[engine.OID]*entry{}
		for i := range uint32(3000) {
			oid := engine.OID(i * stride)
			if stride == 0 {
				oid = engine.OID(rng.Uint32N(5000))
			}

			if got := table.get(oid); got != want[oid] {
				t.Fatalf("stride %d: OID %d has the entry %v, want %v", stride, oid, got, want[oid])
			}
			if want[oid] == nil {
				want[oid] = &entry{oid: oid}
				table.add(want[oid])
			}
		}

		if table.len() != len(want) {
			t.Errorf("stride %d: %d entries, want %d", stride, table.len(), len(want))
		}
		for e := range table.all {
			if want[e.oid] != e || table.get(e.oid) != e {
				t.Fatalf("stride %d: OID %d is repeated or cannot be found", stride, e.oid)
			}
			delete(want, e.oid)
		}
		if len(want) > 0 {
			t.Errorf("stride %d: %d entries are missing", stride, len(want))
		}
	}
}
