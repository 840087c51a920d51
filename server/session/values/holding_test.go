package values_test

import (
	"slices"
	"testing"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/server/session/values"
)

// inTransaction returns a session with an open transaction that has locked nothing. Its sequence is at 1.
func inTransaction(t *testing.T, cache int64) (*session, *values.Holdings) {
	s := newSession(t, cache)
	s.grant(acl.Usage | acl.Update)
	s.view.Holdings = new(values.Holdings)
	return s, s.view.Holdings
}

func (s *session) allocate(kind values.Kind, n uint64) {
	s.t.Helper()
	s.must(s.caller().Run(&values.Call{Kind: kind, Sequence: s.seq, Count: n}))
}

func (s *session) setTo(v int64) error {
	s.state.EndStatement(1)
	return s.caller().Setval(s, s.seq, sequence.State{LastValue: v, IsCalled: true})
}

// firstWrite does what a session does before it writes rows.
func (s *session) firstWrite() error {
	h := s.view.Holdings
	h.Locking = true
	used := h.Unprotected()
	s.useLocks += len(used)
	s.caller().NoteLocked(used...)
	return s.caller().CheckMayWrite(engine.InvalidOID)
}

func isConflict(err error) bool { return sqlstate.CodeOf(err) == sqlstate.SerializationFailure }

// TestHeldValues checks which values each function holds, and that it takes the lock only after a table lock.
func TestHeldValues(t *testing.T) {
	for name, test := range map[string]struct {
		use         func(*session)
		first, last int64
	}{
		"nextval":       {func(s *session) { s.allocate(values.Plain, 1) }, 2, 2},
		"cached values": {func(s *session) { s.allocate(values.Plain, 3) }, 2, 4},
		"range":         {func(s *session) { s.allocate(values.Range, 5) }, 11, 15},
		"setval":        {func(s *session) { s.must(s.setTo(70)) }, 70, 70},
		"currval":       {func(s *session) { _, _ = s.caller().Currval(s.seq) }, 1, 1},
		"lastval":       {func(s *session) { _, _, _ = s.caller().Lastval() }, 1, 1},
		"advance":       {func(s *session) { _, _ = s.caller().Advance(s, s.seq, 80) }, 80, 80},
	} {
		for _, locking := range []bool{false, true} {
			s, h := inTransaction(t, 10)
			s.allocate(values.Plain, 1)
			h.Clear()

			var judged []sequence.Block
			s.node.since = func(r engine.Receipt) engine.Overtaking {
				judged = append(judged, r.Values)
				return engine.Overtaking{Altered: true, Repeats: true}
			}

			h.Locking = locking
			test.use(s)
			if locked := s.useLocks > 0; locked != locking {
				t.Errorf("%s: locked is %t, want %t", name, locked, locking)
			}

			var want []sequence.Block
			if !locking {
				want = []sequence.Block{{First: test.first, Last: test.last, Increment: 1}}
			}
			if err := s.firstWrite(); isConflict(err) == locking || !slices.Equal(slices.Compact(judged), want) || s.useLocks != 1 {
				t.Errorf("%s, locking %t: judged %v with %d locks, and got %v", name, locking, judged, s.useLocks, err)
			}
		}
	}
}

// TestValuesAroundAnAlteration checks that the values before and after an alteration are judged separately.
func TestValuesAroundAnAlteration(t *testing.T) {
	for _, repeated := range []int64{1, 50} {
		s, _ := inTransaction(t, 1)
		s.allocate(values.Plain, 1)
		before := s.caller().Epoch(s.seq)

		s.change(func(tx *engine.Tx) error { return s.restart(tx, 50) })
		s.node.since = func(r engine.Receipt) engine.Overtaking {
			value := sequence.Block{First: repeated, Last: repeated, Increment: 1}
			altered := r.Epoch == before
			return engine.Overtaking{Altered: altered, Repeats: altered && sequence.MayShare(r.Values, value)}
		}

		s.allocate(values.Plain, 1)
		if err := s.firstWrite(); isConflict(err) != (repeated == 1) {
			t.Errorf("the sequence returns %d: got %v", repeated, err)
		}
	}
}

// TestSetvalAfterAnotherSet checks that only a setval that follows a nextval is overtaken.
func TestSetvalAfterAnotherSet(t *testing.T) {
	for _, allocates := range []bool{false, true} {
		s, _ := inTransaction(t, 1)
		if allocates {
			s.allocate(values.Plain, 1)
		} else {
			s.must(s.setTo(5))
		}

		s.node.since = func(engine.Receipt) engine.Overtaking { return engine.Overtaking{Altered: true, Set: true} }
		if err := s.setTo(9); isConflict(err) != allocates {
			t.Errorf("after nextval %t: got %v", allocates, err)
		}
	}
}

func TestReplacedSequence(t *testing.T) {
	s, _ := inTransaction(t, 1)
	s.allocate(values.Plain, 1)
	s.recreate()

	if err := s.firstWrite(); !isConflict(err) {
		t.Errorf("the write got %v", err)
	}
	if err := s.caller().CheckMaySet(named(s.begin())); !isConflict(err) {
		t.Errorf("a change of the new sequence got %v", err)
	}
}

// TestReleasedLockIsTakenAgain checks a transaction whose rollback to a savepoint could not keep the lock.
func TestReleasedLockIsTakenAgain(t *testing.T) {
	s, h := inTransaction(t, 1)
	s.must(s.firstWrite())
	s.allocate(values.Plain, 1)
	s.must(s.firstWrite())

	h.Unlocked(s.seq)
	s.node.since = func(engine.Receipt) engine.Overtaking { return engine.Overtaking{Altered: true, Repeats: true} }
	if err := s.firstWrite(); !isConflict(err) || s.useLocks != 2 {
		t.Errorf("got %v, with %d locks", err, s.useLocks)
	}
}
