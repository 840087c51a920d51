package allocator

import (
	"errors"
	"testing"
	"testing/synctest"

	"seqd/cmd/e2e/harness/must"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/locktable"
)

func TestUnmoved(t *testing.T) {
	h := LockedSequence{At: engine.Position{Epoch: 3, State: sequence.State{LastValue: 7}}}
	for name, c := range map[string]struct {
		change func(*engine.Position)
		want   bool
	}{
		"reservation":              {func(p *engine.Position) { p.Serial++ }, true},
		"first nextval":            {func(p *engine.Position) { p.State.IsCalled = true }, false},
		"later nextval":            {func(p *engine.Position) { p.State.LastValue++ }, false},
		"setval to the same value": {func(p *engine.Position) { p.Epoch++ }, false},
	} {
		p := h.At
		c.change(&p)
		if h.Unmoved(p) != c.want {
			t.Errorf("%s: Unmoved is %t", name, !c.want)
		}
	}
}

func holdSequence(t *testing.T, s *Sequence, owner uint64) LockedSequence {
	t.Helper()
	at, err := s.a.Lock(bounded(t), owner, s.id)
	must.OK(t, err)
	return LockedSequence{ID: s.id, At: at}
}

// TestPinChecksSequenceLock locks a sequence for session 1, runs some steps, and then pins the lock.
func TestPinChecksSequenceLock(t *testing.T) {
	for _, c := range []struct {
		steps []string
		want  error
	}{
		{nil, nil},
		{[]string{"new leader", "reclaim"}, nil},
		{[]string{"unlock", "lock"}, nil},
		{[]string{"unlock"}, locktable.ErrLocksLost},
		{[]string{"drop"}, locktable.ErrLocksLost},
		{[]string{"unlock", "other locks"}, locktable.ErrLocksLost},
		{[]string{"unlock", "other calls nextval", "lock"}, locktable.ErrLocksLost},
		{[]string{"new leader"}, locktable.ErrLocksLost},
		{[]string{"new leader", "other calls nextval", "reclaim"}, locktable.ErrLocksLost},
		{[]string{"new leader", "other locks", "other unlocks", "reclaim"}, locktable.ErrLocksLost},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newFakeLog(t, 0, nil)
			s := l.create("s", nil)
			h := holdSequence(t, s, 1)

			steps := map[string]func(){
				"lock": func() { holdSequence(t, s, 1) },
				"reclaim": func() {
					holdSequence(t, s, 1)
					h.Reclaimed = true
				},
				"unlock":              func() { l.a.Unlock(1) },
				"drop":                func() { l.drop(s) },
				"other locks":         func() { holdSequence(t, s, 2) },
				"other unlocks":       func() { l.a.Unlock(2) },
				"other calls nextval": func() { value(t, s, 2) },
				"new leader": func() {
					l.crash()
					l.lead(0)
					s = l.a.Sequence(h.ID)
				},
			}

			for _, step := range c.steps {
				steps[step]()
			}

			unpin, err := l.a.Pin(Locks{Owner: 1, Sequences: []LockedSequence{h}}, nil)
			if !errors.Is(err, c.want) {
				t.Errorf("after %q, Pin returned %v, want %v", c.steps, err, c.want)
			}
			if err == nil {
				unpin(0)
			}
		})
	}
}

func TestPinDelaysUnlock(t *testing.T) {
	l := newFakeLog(t, 0, nil)
	s := l.create("s", nil)
	unlocked := l.create("unlocked", nil)
	granted := holdSequence(t, s, 1)

	pin := func(want error, list ...LockedSequence) func(uint64) {
		t.Helper()
		unpin, err := l.a.Pin(Locks{Owner: 1, Sequences: list}, nil)
		if !errors.Is(err, want) {
			t.Fatalf("Pin returned %v, want %v", err, want)
		}
		return unpin
	}

	pin(locktable.ErrLocksLost, granted, LockedSequence{ID: unlocked.id}) // This must leave no pin behind.
	first, second := pin(nil, granted), pin(nil, granted)
	l.a.Unlock(1)
	pin(locktable.ErrLocksLost, granted)
	first(0)

	if s.lockedBy.Load() != 1 {
		t.Error("the lock was released while a command relied on it")
	}

	second(0)
	if s.lockedBy.Load() != 0 {
		t.Error("the lock was not released after the last command")
	}
}

// TestRejectedCommandDelaysNoReservation covers a command that is queued behind a large transaction.
func TestRejectedCommandDelaysNoReservation(t *testing.T) {
	c := Rejected(&engine.Commit{Database: engine.PostgresDatabase})
	writes := map[engine.OID]engine.Write{engine.KeyOf(c.Writes[0]).OID: c.Writes[0]}

	first := engine.SequenceID{Database: engine.PostgresDatabase, Sequence: engine.FirstNormalObjectID}
	if engine.Conflicts(c, writes, engine.NewCatalog(), first) {
		t.Error("a reservation of the first sequence must wait for the command")
	}
	if err := engine.NewStore().Apply(2, c).Err; err == nil || err.Code != sqlstate.SerializationFailure {
		t.Errorf("the command returns %v, want 40001", err)
	}
}
