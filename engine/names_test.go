package engine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// testNames is a name index with the relations that it refers to.
type testNames struct {
	names
	relations []*Sequence // indexed by OID
	lookups   int
}

func (x *testNames) find(oid OID) (Relation, bool) {
	x.lookups++
	return x.relations[oid], true
}

// add checks a name and then adds it, as a commit does.
func (x *testNames) add(name string) (taken bool) {
	if x.seek(x.find, PublicNamespace, name) {
		return true
	}

	s := &Sequence{OID: OID(len(x.relations)), Schema: PublicNamespace, Name: name}
	x.relations = append(x.relations, s)
	x.put(x.find, s)
	return false
}

func (x *testNames) list(n *names) (list []string) {
	n.eachInSchema(x.find, PublicNamespace, func(r Relation) bool {
		list = append(list, r.(*Sequence).Name)
		return true
	})
	return list
}

// TestNumberedNamesNeedFewLookups guards the time that a node needs to start with a million sequences.
func TestNumberedNamesNeedFewLookups(t *testing.T) {
	const count = 20_000
	x := &testNames{}
	for i := range count {
		x.add(fmt.Sprint("q", i))
	}

	if x.lookups > 8*count { // Two binary searches would take 14 lookups.
		t.Errorf("%d lookups for %d names", x.lookups, count)
	}
}

func TestNamesMatchSortedList(t *testing.T) {
	x := &testNames{}
	random := rand.New(rand.NewPCG(1, 2))
	var want, frozenWant []string
	var frozen names
	at := 0
	for step := range 30_000 {
		at++
		if random.IntN(200) == 0 {
			at = random.IntN(3000)
		}

		name := fmt.Sprintf("%05d", at)
		i, there := slices.BinarySearch(want, name)
		if deleting := step/5000%2 == 1; deleting && there {
			r, _ := x.get(x.find, PublicNamespace, name)
			x.delete(x.find, r)
			want = slices.Delete(want, i, i+1)
		} else if !deleting || step%50 == 0 {
			if x.add(name) != there {
				t.Fatalf("step %d: wrong result for name %s", step, name)
			}
			if !there {
				want = slices.Insert(want, i, name)
			}
		}

		if step%500 == 0 {
			if !slices.Equal(x.list(&x.names), want) || !slices.Equal(x.list(&frozen), frozenWant) {
				t.Fatalf("step %d: the index or its previous version has the wrong names", step)
			}
			frozen = x.names
			frozenWant = slices.Clone(want)
			x.names = frozen.fork()
		}
	}
}
