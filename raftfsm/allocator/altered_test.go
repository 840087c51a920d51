package allocator

import (
	"testing"

	"seqd/engine"
	"seqd/engine/sequence"
)

// TestAlterationsFollowTheLog checks that each kind of entry, and a snapshot, reaches a handle's engine.Alterations.
func TestAlterationsFollowTheLog(t *testing.T) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	receipt := func(s *Sequence) engine.Receipt {
		v := value(t, s, 1)
		values := sequence.Block{First: v, Last: v, Increment: 1}
		return engine.Receipt{Values: values, Epoch: s.Epoch(), Version: s.Definition().Version}
	}
	setval := func(s *Sequence, to int64, locked bool) {
		set := &engine.SetVal{ID: s.id, State: sequence.State{LastValue: to}, Locked: locked}
		if _, err := l.propose(t.Context(), set); err != nil {
			t.Fatal(err)
		}
	}
	check := func(s *Sequence, r engine.Receipt, after string, want engine.Overtaking) {
		t.Helper()
		if got := s.Since(r); got != want {
			t.Errorf("after %s: got %+v, want %+v", after, got, want)
		}
	}

	s := l.create("s", nil)
	r := receipt(s)
	l.alter(s, nil, nil)
	check(s, r, "a GRANT", engine.Overtaking{})
	l.alter(s, nil, func(seq *engine.Sequence) { seq.Name = "renamed" })
	check(s, r, "a rename", engine.Overtaking{Altered: true})
	setval(s, 1, false)
	value(t, s, 2)
	setval(s, 1000, false)
	check(s, r, "a reservation", engine.Overtaking{Altered: true, Repeats: true})

	s = l.create("locked", nil)
	r = receipt(s)
	setval(s, 1000, true)
	check(s, r, "a setval under a lock", engine.Overtaking{Altered: true, Set: true})

	s = l.create("restored", nil)
	r = receipt(s)
	def := s.Definition()

	l.mu.Lock()
	l.store.Apply(999, &engine.Commit{Database: s.id.Database, Writes: []engine.Write{&engine.PutSequence{
		Sequence: *def, Expect: def.Version, Move: engine.MoveTo, Position: &sequence.State{LastValue: 1},
	}}})
	l.mu.Unlock()

	l.a.Restored()
	check(s, r, "a snapshot", engine.Overtaking{Altered: true, Set: true, Repeats: true})
}

// TestOldAlterationsAreCompacted also checks that a transaction still learns of them.
func TestOldAlterationsAreCompacted(t *testing.T) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	list := createMany(l, maxDetailed+1)
	first := list[0]
	v := value(t, first, 1)
	values := sequence.Block{First: v, Last: v, Increment: 1}
	before := engine.Receipt{Values: values, Epoch: first.Epoch(), Version: first.Definition().Version}

	for _, s := range list {
		set := &engine.SetVal{ID: s.id, State: sequence.State{LastValue: 1}, Locked: true}
		if _, err := l.propose(t.Context(), set); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			l.alter(s, nil, func(seq *engine.Sequence) { seq.Name += "x" })
		}
	}

	if old, recent := first.alterations.IsCompact(), list[1].alterations.IsCompact(); !old || recent {
		t.Errorf("the oldest sequence is compact: %t; the next: %t", old, recent)
	}
	if got, want := first.Since(before), (engine.Overtaking{Altered: true, Set: true, Repeats: true}); got != want {
		t.Errorf("an earlier receipt: got %+v, want %+v", got, want)
	}

	after := engine.Receipt{Values: values, Epoch: first.Epoch(), Version: first.Definition().Version}
	if got := first.Since(after); got != (engine.Overtaking{}) {
		t.Errorf("a later receipt: got %+v", got)
	}
}
