package engine

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
)

func TestSequencesThatFit(t *testing.T) {
	atCap := SequenceStateBytes(MaxSequenceUses)
	for _, bytes := range []int64{0, 1, 1 << 20, atCap - 1, atCap, atCap + stateBytes, 1 << 30, math.MaxInt64 / 2} {
		if n := SequencesThatFit(bytes); SequenceStateBytes(n) > bytes || SequenceStateBytes(n+1) <= bytes {
			t.Errorf("%d sequences are not the most that fit in %d bytes", n, bytes)
		}
	}
}

func TestEntriesBelowAndFrom(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, span := range []uint32{1, 100, 10_000, math.MaxUint32} {
		var tree dense[OID]
		for range 300 {
			oid := OID(random.Uint32N(span))
			densePut(&tree, oid, oid)
		}

		var all []OID
		denseAll(tree, func(oid, _ OID) bool {
			all = append(all, oid)
			return true
		})

		for _, near := range all {
			for _, oid := range []OID{near, near + 1, near - 1, near + fanout} {
				var from []OID
				nodeFrom(tree.root, oid, func(_, v OID) bool {
					from = append(from, v)
					return true
				})

				below, _ := slices.BinarySearch(all, oid)
				if got := countBelow(tree.root, oid); got != below || !slices.Equal(from, all[below:]) {
					t.Fatalf("OID %d: %d entries below and %d from it, want %d of %d below",
						oid, got, len(from), below, len(all))
				}
			}
		}
	}
}

// templateWith returns a script whose database postgres has count sequences, with OIDs that are stride apart.
func templateWith(t *testing.T, count int, stride OID) *script {
	s := newScript(t)
	tx := s.begin()
	for i := range count {
		s.create(tx, fmt.Sprint("s", i))
		s.oid += stride - 1
	}

	s.must(errorOf(s.commit(tx)))
	return s
}

// copyTemplate copies the database postgres, and returns the OID of the copy.
func (s *script) copyTemplate(owner OID) OID {
	oid := s.next()
	s.must(errorOf(s.apply(&CreateDatabase{
		Database: DatabaseInfo{OID: oid, Name: fmt.Sprint("copy", oid), Owner: owner},
		Template: PostgresDatabase,
	})))
	return oid
}

func TestSequencesCountInEachCopy(t *testing.T) {
	s := templateWith(t, 100, 1)
	var counter SequenceCounter
	check := func(own, copied int64) {
		t.Helper()
		c := s.store.Catalog()
		want := map[OID]int64{BootstrapSuperuser: own, PgMonitor: copied}
		if got := counter.Measure(c); got != own+copied || !maps.Equal(c.SequencesByOwner(), want) {
			t.Errorf("%d sequences, by owner %v; want %v", got, c.SequencesByOwner(), want)
		}
	}

	first := s.copyTemplate(PgMonitor)
	check(100, 100)
	s.copyTemplate(PgMonitor)
	check(100, 200)

	// A sequence that is created in a copy counts for its own owner.
	tx := Begin(s.store.Catalog(), first, nil)
	s.create(tx, "new")
	if n, byOwner := tx.SequenceGrowth(), tx.SequenceGrowthByOwner(); n != 1 || byOwner[BootstrapSuperuser] != 1 {
		t.Errorf("the transaction adds %d sequences, by owner %v", n, byOwner)
	}

	s.must(errorOf(s.commit(tx)))
	check(101, 200)

	db, _ := s.store.Catalog().DatabaseByOID(first)
	s.must(errorOf(s.apply(&DropDatabase{OID: first, Expect: db.Version})))
	check(100, 100)
}

func TestCountingACopyIgnoresItsSequences(t *testing.T) {
	checkConstantWork(t, func(size int) uint64 {
		s := templateWith(t, size, 1)
		var counter SequenceCounter
		counter.Measure(s.store.Catalog())

		return allocatedBy(func() {
			s.copyTemplate(BootstrapSuperuser)
			counter.Measure(s.store.Catalog())
		})
	})
}

// TestPositionBytesAreRealistic moves every position of some copies, which ends the sharing with their template.
func TestPositionBytesAreRealistic(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}

	const count, copies = 500, 20
	for _, stride := range []OID{1, 6, fanout} { // A table with a serial column takes about six OIDs.
		s := templateWith(t, count, stride)
		for range copies {
			s.copyTemplate(BootstrapSuperuser)
		}

		before := heap()
		for id, p := range s.store.Snapshot().Positions {
			s.apply(&Reserve{Items: []ReserveItem{{ID: id, Epoch: p.Epoch, Count: 1}}})
		}

		each := (heap() - before) / (count * copies)
		runtime.KeepAlive(s)
		t.Logf("OIDs %d apart: %d bytes", stride, each)
		if each > positionBytes {
			t.Errorf("with OIDs %d apart, a position takes %d bytes, but counts for %d", stride, each, positionBytes)
		}
	}
}
