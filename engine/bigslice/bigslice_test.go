package bigslice

import (
	"slices"
	"testing"
)

func TestLists(t *testing.T) {
	var list, want []*int
	for i := range 5*step + 7 {
		list = Append(list, &i)
		want = append(want, &i)
		if clone := Clone(list); i%997 == 0 && !slices.Equal(clone, want) {
			t.Fatalf("a clone of %d entries differs", len(list))
		}
	}

	if !slices.Equal(list, want) {
		t.Fatal("the list differs from what was appended")
	}

	clone := Clone(list)
	clone[0] = nil
	if list[0] == nil {
		t.Error("a clone shares its entries with the list")
	}
	if Clone[int](nil) != nil {
		t.Error("Clone(nil) is not nil")
	}
}

// TestGrowthIsRare verifies that Append grows the slice geometrically, so that each element is copied only a few
// times on average.
func TestGrowthIsRare(t *testing.T) {
	grown := 0
	list := make([]int, 0, step)
	for i := range 1000 * step {
		before := cap(list)
		list = Append(list, i)
		if cap(list) != before {
			grown++
		}
	}

	if grown > 25 {
		t.Errorf("a list of %d entries was copied %d times", len(list), grown)
	}
}
