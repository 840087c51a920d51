package pinned

import (
	"context"
	"slices"
	"weak"

	"seqd/engine"
	"seqd/engine/counters"
)

// State provides the newest committed data.
type State interface {
	Contents() *engine.Contents
	Counters(context.Context, engine.SequenceID) (*counters.Set, error)
}

// keyView is a version of a sequence's keys and requests. The pointer is weak, because the statement that reads it
// may have finished.
type keyView struct {
	id  engine.SequenceID
	set weak.Pointer[counters.Set]
}

// WorthwhileKeys reports whether a version of a sequence's keys is large enough to be passed to AddKeys.
func WorthwhileKeys(set *counters.Set) bool { return set.Bytes() >= leastBytes }

// AddKeys records that a statement of the session reads a version of a sequence's keys and requests.
func (r *Registry) AddKeys(s *Set, id engine.SequenceID, set *counters.Set) {
	view := keyView{id, weak.Make(set)}
	r.mu.Lock()
	defer r.mu.Unlock()

	if len(s.keys) == cap(s.keys) {
		s.keys = slices.DeleteFunc(s.keys, func(v keyView) bool { return v.set.Value() == nil })
		s.keys = slices.Grow(s.keys, len(s.keys))
	}

	s.keys = append(s.keys, view)
}

// measureKeys returns the memory that each Set keeps alive through old versions of keys. Versions that share memory
// with each other are each counted in full.
func (r *Registry) measureKeys(state State) map[*Set]int64 {
	views := map[*Set][]keyView{}
	r.mu.Lock()
	for s := range r.sets {
		if len(s.keys) > 0 {
			views[s] = slices.Clone(s.keys)
		}
	}
	r.mu.Unlock()

	noWait, cancel := context.WithCancel(context.Background())
	cancel() // Omit the keys that a large commit is changing. Memory is scarcest during such a commit.
	sizes := map[*Set]int64{}
	for s, list := range views {
		for _, view := range list {
			if old := view.set.Value(); old != nil {
				if now, err := state.Counters(noWait, view.id); err == nil {
					sizes[s] += old.Unshared(now)
				}
			}
		}
	}

	return sizes
}
