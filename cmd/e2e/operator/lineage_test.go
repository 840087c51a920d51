package operator

import (
	"fmt"
	"maps"
	"slices"
	"testing"
)

// id is a value that the application received. Keys are years, and the key 0 stands for a call without a key.
type id struct {
	key   int32
	value int64
}

func (i id) String() string {
	if i.key == 0 {
		return fmt.Sprint(i.value)
	}
	return fmt.Sprintf("%d for key %d", i.value, i.key)
}

// lineage holds the IDs that one sequence must never return again: its own, and those that the sequences it was copied
// from had returned when their data was copied.
type lineage struct {
	file     string        // The file in which the printed script collects the same IDs.
	received map[id]int32  // The number of the step in which each ID was received.
	requests map[id]string // The request ID with which each ID was received, if the script has the call.

	// mustServe is false while the sequence may lack a part of its data, so that an error is the right answer.
	mustServe bool
	// held is true from a restore or a recovery until the sequence is resumed. Any ID is then a violation.
	held bool
	// spoiled is true after a violation. The lineage and its copies are then no longer checked, because every later
	// step would report the same fault again.
	spoiled bool
	// sampled is true if the application has taken a large batch since a shuffled sequence was created, copied or
	// changed. Such batches take most of a step's time, and only they show that a secret has changed.
	sampled bool
	// hasKeyOffset is true once the operator has skipped values of all keys.
	hasKeyOffset bool
	// lastRange is the number of the last range to which the sequence was moved, or 0.
	lastRange int

	lastRequest  string // The last statement that passed a request ID, or "".
	lastAnswer   []id
	mustRemember bool // seqd advance has loaded that request, so no other answer is right.
}

// receive records IDs, and returns those that the lineage already had.
func (l *lineage) receive(ids []id, step int) (repeated []id) {
	for _, i := range ids {
		if _, ok := l.received[i]; ok {
			repeated = append(repeated, i)
		} else {
			l.received[i] = int32(step)
		}
	}

	return repeated
}

// clone returns a lineage that has the same past and its own future.
func (l *lineage) clone(file string) *lineage {
	c := *l
	c.file = file
	c.received = maps.Clone(l.received)
	c.requests = maps.Clone(l.requests)
	c.sampled = false
	return &c
}

// highest returns the highest value of each key.
func (l *lineage) highest() map[int32]int64 {
	highest := map[int32]int64{}
	for i := range l.received {
		highest[i.key] = max(highest[i.key], i.value)
	}
	return highest
}

// lowest returns the lowest value of each key.
func (l *lineage) lowest() map[int32]int64 {
	lowest := map[int32]int64{}
	for i := range l.received {
		if value, ok := lowest[i.key]; !ok || i.value < value {
			lowest[i.key] = i.value
		}
	}
	return lowest
}

func TestLineage(t *testing.T) {
	source := &lineage{received: map[id]int32{}}
	expect := func(what string, l *lineage, ids []id, want ...id) {
		t.Helper()
		if got := l.receive(ids, 1); !slices.Equal(got, want) {
			t.Errorf("%s: the repeated IDs are %v, want %v", what, got, want)
		}
	}

	expect("one value for two keys", source, []id{{2025, 1}, {2026, 1}})
	expect("a repeat within one answer", source, []id{{0, 1}, {0, 1}}, id{0, 1})
	copied := source.clone("")
	expect("the source after the copy", source, []id{{0, 2}})
	expect("the copy", copied, []id{{0, 1}, {0, 2}, {2026, 1}}, id{0, 1}, id{2026, 1})
	expect("the copy again", copied, []id{{0, 3}})
	expect("the source again", source, []id{{0, 2}, {0, 3}}, id{0, 2})
}
