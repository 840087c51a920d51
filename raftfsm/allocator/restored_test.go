package allocator

import (
	"testing"

	"seqd/engine"
	"seqd/engine/sequence"
)

// A follower can learn of a setval only from a snapshot.
func TestSnapshotEndsEpoch(t *testing.T) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	s := l.create("s", nil)

	l.mu.Lock()
	l.store.Apply(99, &engine.SetVal{ID: s.id, State: sequence.State{LastValue: 1}})
	l.mu.Unlock()

	l.a.Restored()
	if s.Epoch() != 99 {
		t.Errorf("the epoch is %d, want 99, so cached values remain valid", s.Epoch())
	}
}
