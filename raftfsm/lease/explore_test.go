package lease

import (
	"fmt"
	"hash/maphash"
	"slices"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
)

// modelStep is a transition of a model with states of type S.
type modelStep[S comparable] struct {
	state           S
	what, violation string
}

// explorable is a model with states of type S.
type explorable[S comparable] interface {
	// next returns all possible successors of a state. It may reuse the slice that it returns.
	next(S) []modelStep[S]
	startTrace()
}

// tracer describes the steps of a model only after a violation has been found, because formatting is slow.
type tracer struct{ tracing bool }

func (r *tracer) startTrace() { r.tracing = true }

func (r *tracer) describe(what string, args ...any) string {
	if !r.tracing {
		return ""
	}
	return fmt.Sprintf(what, args...)
}

// deferUnless skips a subtest under -short, unless its name is one of the given small configurations.
func deferUnless(t *testing.T, name string, small ...string) {
	t.Helper()
	if !slices.Contains(small, name) {
		testskip.Slow(t, testskip.MoreCases)
	}
}

// exploreStates visits all reachable states, breadth first. It returns the shortest trace that leads to a violation, if
// any.
func exploreStates[S comparable](t *testing.T, begin S, m explorable[S], limit int) (trace []string) {
	seed, from := maphash.MakeSeed(), &predecessors{slots: make([]predecessor, 1<<10)}
	defer func() { t.Logf("%d states", from.count) }()
	from.add(maphash.Comparable(seed, begin), 0)
	for level, following := []S{begin}, []S(nil); len(level) > 0; level, following = following, level[:0] {
		for _, s := range level {
			own, steps := maphash.Comparable(seed, s), m.next(s)
			for i := range steps {
				x := &steps[i]
				if x.violation != "" {
					trace = tracePath(seed, begin, m, from, own)
					last := m.next(s)[i]
					return append(trace, last.what, last.violation)
				}
				if from.add(maphash.Comparable(seed, x.state), own) {
					following = append(following, x.state)
				}
			}
		}
		if from.count > limit {
			t.Fatalf("more than %d states: the model was not fully explored", limit)
		}
	}
	return nil
}

// tracePath returns the steps from the initial state "at" to the state with the given hash.
func tracePath[S comparable](seed maphash.Seed, at S, m explorable[S], from *predecessors, to uint64) (trace []string) {
	var path []uint64
	for h := to; from.find(h).from != 0; h = from.find(h).from {
		path = append(path, h)
	}
	m.startTrace()
	for _, h := range slices.Backward(path) {
		for _, x := range m.next(at) {
			if maphash.Comparable(seed, x.state) == h {
				trace, at = append(trace, x.what), x.state
				break
			}
		}
	}
	return trace
}

// predecessors maps the hash of each visited state to the hash of the state from which it was first reached. It uses
// linear probing, because a search spends most of its time on cache misses, and a Go map has several per lookup.
type predecessors struct {
	slots []predecessor // The length is a power of two.
	count int
}

type predecessor struct{ hash, from uint64 }

// find returns the slot that holds a hash, or the empty slot for it.
func (p *predecessors) find(hash uint64) *predecessor {
	for i := hash; ; i++ {
		if x := &p.slots[i&uint64(len(p.slots)-1)]; x.hash == hash || x.hash == 0 {
			return x
		}
	}
}

// add records a state unless it is known, and reports whether it was new.
func (p *predecessors) add(hash, from uint64) bool {
	x := p.find(hash)
	if x.hash != 0 {
		return false
	}
	*x = predecessor{hash, from}
	if p.count++; p.count > len(p.slots)*3/4 {
		old := p.slots
		p.slots = make([]predecessor, 2*len(old))
		for _, x := range old {
			if x.hash != 0 {
				*p.find(x.hash) = x
			}
		}
	}
	return true
}
