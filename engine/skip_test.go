package engine

import (
	"fmt"
	"maps"
	"testing"

	"seqd/engine/sequence"
)

// manySequences returns a store with the given number of databases, each with n sequences.
func manySequences(t testing.TB, databases, n int) *Store {
	t.Helper()

	r := NewRestore(OID(1000 + databases*(n+2)))
	oid := OID(1000)
	for db := range databases {
		dbOID := oid
		for _, err := range []error{
			r.Shared(&DatabaseInfo{OID: dbOID, Name: fmt.Sprint("d", db), Owner: 10}),
			r.In(dbOID, &Schema{OID: oid + 1, Name: "public"}),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}

		oid += 2
		for i := range n {
			p := sequence.Params{Type: sequence.BigInt, Start: 1, Increment: 1, Min: 1, Max: 1 << 62, Cache: 1}
			err := r.In(dbOID, &Sequence{OID: oid, Schema: dbOID + 1, Name: fmt.Sprint("s", i), Params: p})
			if err == nil {
				err = r.Position(SequenceID{dbOID, oid}, Position{
					State:  sequence.State{LastValue: int64(1 + i), LogCount: 3, IsCalled: i%2 == 0},
					Epoch:  1,
					Serial: 2,
				})
			}
			if err != nil {
				t.Fatal(err)
			}

			oid++
		}
	}

	s, err := r.Store()
	if err != nil {
		t.Fatal(err)
	}

	return s
}

func TestSkipAll(t *testing.T) {
	s := manySequences(t, 3, 100)
	before := maps.Collect(s.Positions)

	old := s.Snapshot()
	if r := s.Apply(77, &SkipAll{Steps: 1000}); r.Err != nil || len(r.Effects) != 0 {
		t.Fatalf("%+v", r)
	}

	n := 0
	for id, pos := range s.Positions {
		n++
		want := before[id].State.LastValue + 1000
		if !before[id].State.IsCalled {
			want-- // the first skipped value is the start value itself
		}
		if pos != (Position{State: sequence.State{LastValue: want, IsCalled: true}, Epoch: 77, Serial: 77}) {
			t.Errorf("%v: %+v, was %+v", id, pos, before[id])
		}
	}

	if n != 300 {
		t.Errorf("%d positions", n)
	}

	for id, pos := range old.Positions {
		if pos != before[id] {
			t.Errorf("a snapshot has changed: %v is at %+v", id, pos)
		}
	}

	id := SequenceID{1000, 1002}
	r := s.Apply(78, &Reserve{Items: []ReserveItem{{ID: id, Epoch: 1, Count: 5}, {ID: id, Epoch: 77, Count: 5}}})
	if r.Effects[0].Kind != EffectRejected || r.Effects[1].Block.First != before[id].State.LastValue+1001 {
		t.Errorf("%+v", r.Effects)
	}
}

func BenchmarkSkipAll(b *testing.B) {
	s := manySequences(b, 1, 1_000_000)
	for b.Loop() {
		s.Apply(77, &SkipAll{Steps: 1000})
	}
}

// TestSkipEachKeepsBranchesShared advances one sequence of one branch further than all others.
func TestSkipEachKeepsBranchesShared(t *testing.T) {
	s := manySequences(t, 1, 200)
	template, _ := tableGet(s.positions, 1000)
	db, _ := s.catalog.DatabaseByOID(1000)
	for _, oid := range []OID{2000, 2001, 2002} {
		branch := db.fork()
		branch.OID = oid
		densePut(&s.catalog.databases, oid, branch)
		tablePut(&s.positions, oid, template)
	}

	uniform := s.Snapshot()
	uniform.Apply(77, &SkipAll{Steps: 10})
	busy := SequenceID{2002, 1100}

	s.SkipEach(77, func(db *Database, seq *Sequence, _ sequence.State) uint64 {
		if (SequenceID{db.OID, seq.OID}) == busy {
			return 1010
		}
		return 10
	})

	for id, want := range uniform.Positions {
		if id == busy {
			want.State.LastValue += 1000
		}
		if got, _ := s.Position(id); got != want {
			t.Errorf("%v is at %+v, want %+v", id, got, want)
		}
	}

	first, _ := tableGet(s.positions, 2000)
	if second, _ := tableGet(s.positions, 2001); first.root != second.root {
		t.Error("equal branches no longer share their positions")
	}
}
