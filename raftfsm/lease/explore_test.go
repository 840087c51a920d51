package lease

import (
	"fmt"
	"hash/maphash"
	"slices"
	"testing"
)

// modelStep is a transition of a model with states of type S.
type modelStep[S comparable] struct {
	state           S
	what, violation string
	args            []any
}

func (x modelStep[S]) String() string { return fmt.Sprintf(x.what, x.args...) }

// exploreStates visits all reachable states, breadth first. It returns the number of states, and the shortest trace
// that leads to a violation, if any. The function next may reuse the slice that it returns.
func exploreStates[S comparable](t *testing.T, begin S, next func(S) []modelStep[S], limit int) (states int, trace []string) {
	seed := maphash.MakeSeed()
	from := map[uint64]uint64{maphash.Comparable(seed, begin): 0}
	for level := []S{begin}; len(level) > 0; {
		var following []S
		for _, s := range level {
			own := maphash.Comparable(seed, s)
			for _, x := range next(s) {
				if x.violation != "" {
					return len(from), append(tracePath(seed, begin, next, from, own), x.String(), x.violation)
				}
				h := maphash.Comparable(seed, x.state)
				if _, known := from[h]; !known {
					from[h] = own
					following = append(following, x.state)
				}
			}
		}
		if len(from) > limit {
			t.Fatalf("more than %d states", limit)
		}
		level = following
	}
	return len(from), nil
}

// tracePath returns the steps from the initial state "at" to the state with the given hash.
func tracePath[S comparable](seed maphash.Seed, at S, next func(S) []modelStep[S], from map[uint64]uint64, to uint64) (trace []string) {
	var way []uint64
	for h := to; from[h] != 0; h = from[h] {
		way = append(way, h)
	}
	for _, h := range slices.Backward(way) {
		for _, x := range next(at) {
			if maphash.Comparable(seed, x.state) == h {
				trace, at = append(trace, x.String()), x.state
				break
			}
		}
	}
	return trace
}
