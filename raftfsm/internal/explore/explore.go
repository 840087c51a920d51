// Package explore checks a small model exhaustively. Only tests use it.
package explore

import (
	"hash/maphash"
	"slices"
	"testing"
)

// Model is a state machine with states of type S and steps of type X.
type Model[S comparable, X any] struct {
	// Next returns all possible steps from a state. It may reuse the slice that it returns.
	Next func(S) []X
	// Parts returns the state after a step, its description, and the property that it violates or "".
	Parts func(*X) (state *S, what, violation string)
	// StartTrace, if set, is called before descriptions are needed.
	StartTrace func()
}

// Explore visits all reachable states, breadth first. It returns the shortest trace that leads to a violation, if any.
func (m Model[S, X]) Explore(t *testing.T, begin S, limit int) (trace []string) {
	seed := maphash.MakeSeed()
	from := &predecessors{slots: make([]predecessor, 1<<10)}
	defer func() { t.Logf("%d states", from.count) }()

	from.add(maphash.Comparable(seed, begin), 0)

	for level, following := []S{begin}, []S(nil); len(level) > 0; level, following = following, level[:0] {
		for _, s := range level {
			own := maphash.Comparable(seed, s)
			steps := m.Next(s)
			for i := range steps {
				state, _, violation := m.Parts(&steps[i])
				if violation != "" {
					trace = m.tracePath(seed, begin, from, own)
					_, what, violation := m.Parts(&m.Next(s)[i])
					return append(trace, what, violation)
				}

				if from.add(maphash.Comparable(seed, *state), own) {
					following = append(following, *state)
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
func (m Model[S, X]) tracePath(seed maphash.Seed, at S, from *predecessors, to uint64) (trace []string) {
	var path []uint64
	for h := to; from.find(h).from != 0; h = from.find(h).from {
		path = append(path, h)
	}

	if m.StartTrace != nil {
		m.StartTrace()
	}

	for _, h := range slices.Backward(path) {
		for _, x := range m.Next(at) {
			if state, what, _ := m.Parts(&x); maphash.Comparable(seed, *state) == h {
				trace = append(trace, what)
				at = *state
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
	p.count++
	if p.count > len(p.slots)*3/4 {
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
