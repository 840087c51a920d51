package engine

import (
	"math"
	"slices"
	"testing"
)

func TestSequencesFrom(t *testing.T) {
	var d Database
	var oids []OID
	for _, next := range []OID{16384, 16385, 16447, 16448, 20000, 1 << 20, 1<<20 + 1, 1 << 31, math.MaxUint32 - 1} {
		for _, near := range append(slices.Clone(oids), 1, next) {
			for _, first := range []OID{near - 1, near, near + 1} {
				i, _ := slices.BinarySearch(oids, first)
				if got := slices.Collect(d.SequencesFrom(first)); !slices.Equal(got, oids[i:]) {
					t.Errorf("from %d: got %v, want %v", first, got, oids[i:])
				}
			}
		}

		oids = append(oids, next)
		densePut(&d.sequences, next, &Sequence{})
	}
}
