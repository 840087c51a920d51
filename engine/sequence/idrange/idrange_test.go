package idrange

import (
	"fmt"
	"testing"
)

func TestRangesAreDistinctUntilThePoolIsFull(t *testing.T) {
	pool := pools[len(pools)-1]
	var used []int64
	for i := range pool.count {
		offset, free := pool.Choose(fmt.Sprint("s", i), 1+i%pool.size, used)
		if !free || offset.Pool() != pool || int64(offset)%(1+i%pool.size) != 0 {
			t.Fatalf("sequence %d: got offset %d, free=%t", i, offset, free)
		}

		for _, first := range used {
			if (first-1)/pool.size == int64(offset)/pool.size {
				t.Fatalf("sequence %d starts after %d, and another at %d", i, offset, first)
			}
		}

		used = append(used, int64(offset)+1)
	}

	if offset, free := pool.Choose("one more", 1, used); free || offset.Pool() != pool {
		t.Errorf("in a full pool: got offset %d, free=%t", offset, free)
	}
}

func TestFloatsChangeLargeIDs(t *testing.T) {
	for i := range 1000 {
		offset, _ := pools[0].Choose(fmt.Sprint("s", i), 1, nil)
		first := int64(offset) + 1
		if float64(first) != float64(first+1) {
			t.Errorf("a float distinguishes %d from the next ID", first)
		}

		for id := first; id < first+127; id++ {
			if int64(float64(id)) == id {
				t.Fatalf("a float holds %d exactly", id)
			}
		}
	}
}
