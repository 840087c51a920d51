package settings

import (
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

// TestAssignedMatchesMap also checks that later changes do not affect a version.
func TestAssignedMatchesMap(t *testing.T) {
	const keys = 50
	random := rand.New(rand.NewPCG(1, 1))
	versions := map[*assigned]map[string]entry{}
	model := map[string]entry{}

	var a *assigned
	for i := range 1000 {
		e := entry{key: strconv.Itoa(random.IntN(keys)), value: strconv.Itoa(i)}
		if random.IntN(3) == 0 {
			a = a.with(e.key, nil)
			delete(model, e.key)
		} else {
			a = a.with(e.key, &e)
			model[e.key] = e
		}
		versions[a] = maps.Clone(model)
	}

	for a, want := range versions {
		got := map[string]entry{}
		bytes := 0
		a.each(func(e entry) {
			got[e.key], _ = a.get(e.key)
			bytes += nodeSize + len(e.value)
		})

		if !maps.Equal(got, want) || a.bytes() != int64(bytes) {
			t.Fatalf("got %v with %d bytes, want %v with %d", got, a.bytes(), want, bytes)
		}
	}
}

func TestBytesCountsHiddenValues(t *testing.T) {
	const large = 1 << 20
	s := New()
	assign := func(letter string, local bool) {
		if _, err := s.Assign("a.b", strings.Repeat(letter, large), local); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(values int64) {
		t.Helper()
		if got := s.Bytes() / large; got != values {
			t.Errorf("%d values are counted, want %d", got, values)
		}
	}

	assign("a", false)
	s.Commit()
	assign("b", false)
	savepoint := s.Savepoint()
	assign("c", true)
	expect(3)

	s.RollbackTo(savepoint)
	expect(2)

	s.Abort()
	expect(1)
}
