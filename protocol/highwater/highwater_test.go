package highwater

import (
	"sync/atomic"
	"testing"
)

// contended is a mark that another goroutine sets to rival just after the first Load.
type contended struct {
	atomic.Int64
	rival int64
}

func (c *contended) Load() int64 { return c.Swap(c.rival) }

func TestRaise(t *testing.T) {
	for _, c := range []struct {
		name           string
		rival, n, want int64
		raised         bool
	}{
		{name: "higher", n: 5, want: 5, raised: true},
		{name: "equal"},
		{name: "lower", n: -1},
		{name: "after a lower rival", rival: 3, n: 5, want: 5, raised: true},
		{name: "after an equal rival", rival: 5, n: 5, want: 5},
		{name: "after a higher rival", rival: 7, n: 5, want: 7},
	} {
		mark := &contended{rival: c.rival}
		raised := Raise(mark, c.n)

		if got := mark.Int64.Load(); got != c.want || raised != c.raised {
			t.Errorf("%s: the mark is %d and Raise returned %t, want %d and %t", c.name, got, raised, c.want, c.raised)
		}
	}
}
