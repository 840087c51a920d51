package engine

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"seqd/engine/sequence"
)

// TestDenseIsAMap verifies that dense behaves like a Go map and that forks are isolated from each other.
func TestDenseIsAMap(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	type state struct {
		table dense[int]
		twin  map[OID]int
	}

	states := []state{{twin: map[OID]int{}}}

	check := func(s *state) {
		t.Helper()

		var have []OID
		denseAll(s.table, func(oid OID, v int) bool {
			if s.twin[oid] != v {
				t.Fatalf("%d: %d, not %d", oid, v, s.twin[oid])
			}
			have = append(have, oid)
			return true
		})

		if want := slices.Sorted(maps.Keys(s.twin)); !slices.Equal(have, want) || denseLen(s.table) != len(want) {
			t.Fatalf("%v, not %v; %d", have, want, denseLen(s.table))
		}
	}

	for step := range 20_000 {
		i := rng.IntN(len(states))
		s := &states[i]
		oid := OID(rng.IntN(300))
		if rng.IntN(50) == 0 {
			oid = math.MaxUint32 - oid
		}

		switch n := rng.IntN(100); {
		case n < 55:
			densePut(&s.table, oid, step)
			s.twin[oid] = step
		case n < 99:
			denseDelete(&s.table, oid)
			delete(s.twin, oid)
		default: // A published map must not be modified, so both sides continue with a fork.
			next := state{denseFork(s.table), maps.Clone(s.twin)}
			s.table = denseFork(s.table)
			if len(states) < 5 {
				states = append(states, next)
			} else {
				check(&states[0])
				states[0] = next
			}
		}

		v, ok := denseGet(states[i].table, oid)
		if v != states[i].twin[oid] || ok != (v != 0 || hasKey(states[i].twin, oid)) {
			t.Fatalf("%d: %d %v", oid, v, ok)
		}
	}

	for i := range states {
		check(&states[i])
	}
}

func hasKey(m map[OID]int, k OID) bool {
	_, ok := m[k]
	return ok
}

// TestNamesAreInOrder verifies that the name index finds relations and keeps them sorted by schema and name after
// any series of inserts and deletes, and that a fork is unaffected by later changes.
func TestNamesAreInOrder(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	next := OID(0)
	for _, way := range []string{"in order", "in reverse", "at random"} {
		d := &Database{}
		twin := map[string]Relation{}
		before, was := d.fork(), map[string]Relation{} // a published fork, which must never change

		name := func(i int) string {
			switch way {
			case "in order":
				return fmt.Sprintf("s%06d", i)
			case "in reverse":
				return fmt.Sprintf("s%06d", 1_000_000-i)
			}
			return strings.Repeat("ab", rng.IntN(3)) + fmt.Sprint(rng.IntN(400))
		}

		for i := range 4000 {
			schema := OID(1 + rng.IntN(3))
			r := &Sequence{Schema: schema, Name: name(i)}
			key := relationName(r.Schema, r.Name)
			if old, there := twin[key]; there && rng.IntN(2) == 0 {
				d.relationNames.delete(d.RelationByOID, old)
				denseDelete(&d.sequences, old.Key().OID)
				delete(twin, key)
			} else if !there {
				next++
				r.OID = next
				densePut(&d.sequences, r.OID, r)
				d.relationNames.put(d.RelationByOID, r)
				twin[key] = r
			}

			if found, ok := d.Relation(r.Schema, r.Name); ok != (twin[key] != nil) || (ok && found != twin[key]) {
				t.Fatalf("%s: %v is %v, not %v", way, r, found, twin[key])
			}

			if i%500 == 499 {
				wantNames(t, before, was)
				before = d
				was = maps.Clone(twin)
				d = d.fork()
			}
		}

		for _, key := range slices.Sorted(maps.Keys(twin)) {
			if rng.IntN(10) > 0 {
				d.relationNames.delete(d.RelationByOID, twin[key])
				denseDelete(&d.sequences, twin[key].Key().OID)
				delete(twin, key)
			}
		}

		wantNames(t, d, twin)
		wantNames(t, before, was)
	}
}

func wantNames(t *testing.T, d *Database, twin map[string]Relation) {
	t.Helper()

	var have []string
	for schema := range OID(5) {
		d.RelationsIn(schema, func(r Relation) bool {
			have = append(have, relationName(r.Where()))
			return true
		})
	}

	if want := slices.Sorted(maps.Keys(twin)); !slices.Equal(have, want) {
		t.Fatalf("%d relations, not %d, or not in order", len(have), len(want))
	}
}

// TestPagesOfNamesAreFull verifies that names inserted in ascending order fill their pages completely instead of
// leaving them half full.
func TestPagesOfNamesAreFull(t *testing.T) {
	const n = 100 * pageLength
	d := &Database{}
	for i := range n {
		r := &Sequence{OID: OID(i + 1), Schema: 1, Name: fmt.Sprintf("s%06d", i)}
		densePut(&d.sequences, r.OID, r)
		d.relationNames.put(d.RelationByOID, r)
	}

	pages := 0
	tableAll(d.relationNames.pages, func(string, *page) bool {
		pages++
		return true
	})

	if pages != n/pageLength {
		t.Errorf("%d pages", pages)
	}
}

// TestPackedPosition verifies that packing and unpacking a Position preserves it.
func TestPackedPosition(t *testing.T) {
	for _, last := range []int64{math.MinInt64, -1, 0, math.MaxInt64} {
		for _, called := range []bool{false, true} {
			for _, index := range []uint64{0, 1, maxIndex} {
				p := Position{
					State:  sequence.State{LastValue: last, LogCount: -last, IsCalled: called},
					Epoch:  index,
					Serial: index,
				}
				if got := pack(p).unpack(); got != p {
					t.Errorf("%+v became %+v", p, got)
				}
			}
		}
	}

	if err := manyRestore(maxIndex + 1); err == nil {
		t.Error("restoring an epoch above the largest log index succeeded, want an error")
	}
}

func manyRestore(epoch uint64) error {
	r := NewRestore(2000)
	p := sequence.Params{Type: sequence.BigInt, Start: 1, Increment: 1, Min: 1, Max: 9, Cache: 1}
	for _, err := range []error{
		r.Shared(&DatabaseInfo{OID: 1000, Name: "d"}), r.In(1000, &Schema{OID: 1001, Name: "public"}),
		r.In(1000, &Sequence{OID: 1002, Schema: 1001, Name: "s", Params: p}),
	} {
		if err != nil {
			panic(err)
		}
	}

	return r.Position(SequenceID{1000, 1002}, Position{State: sequence.State{LastValue: 1}, Epoch: epoch})
}

// sameNodes reports whether two trees have the same structure as well as the same entries.
func sameNodes(a, b *node[int]) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.first == b.first && a.level == b.level && a.occupied == b.occupied && a.count == b.count &&
		slices.Equal(a.items, b.items) && slices.EqualFunc(a.children, b.children, sameNodes)
}

// TestDenseHasOneForm verifies that the shape of a tree depends only on its keys, and that differences reports
// exactly the entries that are in only one of two trees.
func TestDenseHasOneForm(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	oid := func() OID {
		switch rng.IntN(4) {
		case 0:
			return OID(rng.Uint32())
		case 1:
			return math.MaxUint32 - OID(rng.IntN(200))
		}
		return OID(rng.IntN(10_000))
	}

	for range 200 {
		var a dense[int]
		for i := range rng.IntN(300) {
			densePut(&a, oid(), i)
		}

		b := denseFork(a)
		twin := map[OID]int{}
		denseAll(a, func(oid OID, v int) bool {
			twin[oid] = v
			return true
		})

		was := maps.Clone(twin)
		for i := range rng.IntN(300) {
			if keys := slices.Sorted(maps.Keys(twin)); len(keys) > 0 && rng.IntN(2) == 0 {
				gone := keys[rng.IntN(len(keys))]
				denseDelete(&b, gone)
				delete(twin, gone)
				continue
			}

			x := oid()
			densePut(&b, x, 1000+i)
			twin[x] = 1000 + i
		}

		var fresh dense[int]
		for x, v := range twin { // insert in random order
			densePut(&fresh, x, v)
		}

		if !sameNodes(b.root, fresh.root) || denseLen(b) != len(twin) {
			t.Fatal("equal tables have different nodes")
		}

		var gone, come, wantGone, wantCome []int
		differences(a.root, b.root, func(x, y int) bool { return x == y }, func(v int) { gone = append(gone, v) },
			func(v int) { come = append(come, v) })

		for x, v := range was {
			if now, there := twin[x]; !there || now != v {
				wantGone = append(wantGone, v)
			}
		}

		for x, v := range twin {
			if before, there := was[x]; !there || before != v {
				wantCome = append(wantCome, v)
			}
		}

		for _, list := range [][]int{gone, come, wantGone, wantCome} {
			slices.Sort(list)
		}

		if !slices.Equal(gone, wantGone) || !slices.Equal(come, wantCome) {
			t.Fatalf("removed %v, want %v; added %v, want %v", gone, wantGone, come, wantCome)
		}
	}
}
