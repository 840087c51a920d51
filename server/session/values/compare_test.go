package values_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence"
	"seqd/server/session/values"
	"seqd/server/sql/setvals"
)

// newSetter returns a session whose role may call setval on "s". The sequence has returned the values up to 10.
func newSetter(t *testing.T, cache int64) *session {
	s := newSession(t, cache)
	s.grant(acl.Usage | acl.Update)
	s.elsewhere(10)
	return s
}

func (s *session) id() engine.SequenceID {
	return engine.SequenceID{Database: s.database, Sequence: s.seq}
}

// elsewhere lets another session allocate n values of "s".
func (s *session) elsewhere(n uint64) {
	_, _, err := s.node.Backend.Sequence(s.id()).NextRange(s.t.Context(), 2, n, false)
	s.must(err)
}

// setElsewhere lets another session call setval on "s".
func (s *session) setElsewhere(v int64) {
	_, err := s.node.Backend.Sequence(s.id()).SetVal(s.t.Context(), 2, sequence.State{LastValue: v, IsCalled: true}, 0)
	s.must(err)
}

// overtake lets another session allocate n values before each of the next few swaps.
func (s *session) overtake(times int, n uint64) {
	for range times {
		s.node.beforeSwaps = append(s.node.beforeSwaps, func() { s.elsewhere(n) })
	}
}

// alter commits another session's change to the definition of "s".
func (s *session) alter(edit func(*engine.Sequence)) {
	s.change(func(tx *engine.Tx) error {
		seq := *named(tx)
		edit(&seq)
		return tx.AlterSequence(&seq, engine.Definition{Params: seq.Params, State: s.stored().State}, s.stored())
	})
}

func (s *session) stored() engine.Position {
	pos, _ := s.node.Replicated(s.id())
	return pos
}

// position returns last_value, followed by "f" unless is_called is set.
func (s *session) position() string {
	if at := s.stored().State; !at.IsCalled {
		return fmt.Sprint(at.LastValue, "f")
	}
	return fmt.Sprint(s.stored().State.LastValue)
}

// nextval and lastValue read "s" in a statement that can call setval.
func (s *session) nextval() int64 {
	c := s.call(values.Plain)
	s.must(s.caller().RunWatched(c))
	return c.Block.First
}

func (s *session) lastValue() int64 {
	at, err := s.caller().Read(s.seq)
	s.must(err)
	return at.State.LastValue
}

// setvalOf runs a setval as the executor does, and returns its outcome.
func (s *session) setvalOf(a values.Argument, value func() int64, isCalled bool) string {
	a.Sequence = s.seq
	s.state.BeginSetval(&a)
	defer s.state.EndSetval()

	for {
		v := value()
		err := s.caller().Setval(s, s.seq, sequence.State{LastValue: v, IsCalled: isCalled})
		if err != engine.ErrRepeatSetval {
			return outcome(v, err)
		}
	}
}

// sum runs the statement setval(s, nextval(s) + k).
func (s *session) sum(k int64) string {
	defer s.state.EndStatement(1)
	return s.setvalOf(values.Argument{Repeatable: true}, func() int64 { return s.nextval() + k }, true)
}

// TestOutcomes runs each form alone, and then with another session that receives five values between the two calls.
func TestOutcomes(t *testing.T) {
	nextval, lastValue := (*session).nextval, (*session).lastValue

	for name, c := range map[string]struct {
		read       func(*session) int64 // nextval returns 11, and last_value 10.
		offset     int64
		isCalled   bool
		readTables bool
		alone      string // The position afterward.
		overtaken  string // The result, the position and the number of warnings.
	}{
		"back before nextval":        {nextval, -2, true, false, "9", "9 9 0"},
		"back to the previous value": {nextval, -1, false, false, "10f", "10 10f 0"},
		"back before last_value":     {lastValue, -1, true, false, "9", "9 9 0"},

		"peek":                  {nextval, -1, true, false, "10", "10 16 0"},
		"peek, not called":      {nextval, 0, false, false, "11f", "11 16 0"},
		"peek at last_value":    {lastValue, 0, false, false, "10f", "10 15 0"},
		"raise by nextval":      {nextval, 0, true, false, "11", "11 16 0"},
		"raise by last_value":   {lastValue, 0, true, false, "10", "10 15 0"},
		"raise to the next one": {lastValue, 1, false, false, "11f", "11 15 0"},

		"block behind":            {nextval, 3, true, false, "14", "40001 16 0"},
		"one value by last_value": {lastValue, 1, true, false, "11", "40001 15 0"},
		"just behind":             {nextval, 5, false, false, "16f", "40001 16 0"},

		"behind, after a table": {nextval, 3, true, true, "14", "14 16 1"},
		"level":                 {nextval, 5, true, false, "16", "16 16 1"},
		"ahead":                 {nextval, 99, true, false, "110", "110 110 1"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSetter(t, 1)
			s.readTables = c.readTables
			v := c.read(s) + c.offset
			s.expect(fmt.Sprint(v, " ", c.alone, " 0"), s.setval(v, c.isCalled), s.position(), fmt.Sprint(s.warnings))

			s = newSetter(t, 1)
			s.readTables = c.readTables
			v = c.read(s) + c.offset
			s.elsewhere(5)
			s.expect(c.overtaken, s.setval(v, c.isCalled), s.position(), fmt.Sprint(s.warnings))
		})
	}
}

func TestRaiseOfUnusedSequence(t *testing.T) {
	s := newSetter(t, 1)
	s.setval(50, false)
	v := s.lastValue()
	s.elsewhere(5)
	s.expect("50 54 0", s.setval(v, true), s.position(), fmt.Sprint(s.warnings))
}

// A node that shuts down gives its cached values back, and so does another session's peek.
func TestRaiseAfterMoveBack(t *testing.T) {
	s := newSetter(t, 1)
	v := s.lastValue()
	s.setElsewhere(5)
	s.expect("10 10 0", s.setval(v, true), s.position(), fmt.Sprint(s.warnings))
}

func TestSetvalInLaterStatementIsUnconditional(t *testing.T) {
	s := newSetter(t, 1)
	v := s.nextval()
	s.state.EndStatement(1)
	s.elsewhere(50)
	s.expect("14 14", s.setval(v+3, true), s.position())
}

func TestOnlyAnAllocationAvoidsTheCommit(t *testing.T) {
	for name, c := range map[string]struct {
		cache   int64
		set     func(*session)
		commits bool
	}{
		"block":             {1, func(s *session) { s.sum(engine.MaxSwap) }, false},
		"raise":             {1, func(s *session) { s.setval(s.lastValue(), true) }, false},
		"jump":              {1, func(s *session) { s.sum(engine.MaxSwap + 1) }, true},
		"jump after a read": {1, func(s *session) { s.setval(s.lastValue()+5, true) }, true},
		"peek":              {1, func(s *session) { s.sum(-1) }, true},
		"CACHE":             {5, func(s *session) { s.sum(99) }, true},
		"overtaken raise with CACHE": {5, func(s *session) {
			s.overtake(1, 5)
			s.expect("10 15", s.setval(s.lastValue(), true), s.position())
		}, true},
	} {
		s := newSetter(t, c.cache)
		before := s.stored().Epoch
		c.set(s)
		if commits := s.stored().Epoch != before; commits != c.commits {
			t.Errorf("%s: got commits=%t", name, commits)
		}
	}
}

func TestConflictJustBeforeTheCommit(t *testing.T) {
	s := newSetter(t, 1)
	s.node.beforeCommit = func() { s.elsewhere(5) }
	s.expect("10 16", s.sum(-1), s.position())

	// The last row must not go back either, if the sequence passes the value meanwhile.
	s = newSetter(t, 1)
	v := s.nextval()
	s.elsewhere(5)
	s.node.beforeCommit = func() { s.elsewhere(500) }
	s.expect("110 516", s.setval(v+99, true), s.position())
}

func TestSeveralCallsInOneStatement(t *testing.T) {
	t.Run("values between two reads stay taken", func(t *testing.T) {
		s := newSetter(t, 1)
		first := s.nextval()
		s.elsewhere(1)
		s.outlook.Scope++
		s.nextval()
		s.expect("11 13", s.setval(first, true), s.position())
	})

	for name, read := range map[string]func(*session) int64{"nextval": (*session).nextval, "last_value": (*session).lastValue} {
		t.Run("a block may start before a second "+name, func(t *testing.T) {
			s := newSetter(t, 1)
			v := read(s)
			s.elsewhere(10)
			read(s)
			s.setval(v+99, true)
			s.expect("1", fmt.Sprint(s.warnings))

			v = read(s)
			s.elsewhere(200)
			read(s)
			s.expect("40001", s.setval(v+99, true))
		})

		t.Run("but not before the first "+name+" of its function", func(t *testing.T) {
			s := newSetter(t, 1)
			read(s)
			s.elsewhere(10)
			s.outlook.Scope++
			v := read(s) + 99
			s.expect(fmt.Sprint(v, v, 0), s.setval(v, true), s.position(), fmt.Sprint(s.warnings))
		})
	}

	t.Run("the second read may be in the arguments", func(t *testing.T) {
		s := newSetter(t, 1)
		v := s.lastValue()
		s.elsewhere(10)
		s.setvalOf(values.Argument{}, func() int64 { return max(v+99, s.lastValue()) }, true)
		s.expect("1", fmt.Sprint(s.warnings))
	})

	for name, c := range map[string]struct {
		value func(first, second int64) int64 // The first nextval returns 11, and the second 22.
		want  string                          // The result, the position and the number of warnings.
	}{
		"a sum":                   {func(_, v int64) int64 { return v + 99 }, "122 122 0"},
		"a sum with a minimum":    {func(_, v int64) int64 { return max(v+99, 50) }, "122 122 0"},
		"a raise":                 {func(_, v int64) int64 { return max(v, 15) }, "22 22 0"},
		"a step back":             {func(_, v int64) int64 { return v - 5 }, "18 23 0"},
		"the first block, ahead":  {func(u, v int64) int64 { return max(u+99, v) }, "110 110 1"},
		"the first block, behind": {func(u, v int64) int64 { return min(u+5, v) }, "40001 23 0"},
	} {
		t.Run("a nextval in the arguments after a gap: "+name, func(t *testing.T) {
			s := newSetter(t, 1)
			first := s.nextval()
			s.elsewhere(10)
			got := s.setvalOf(values.Argument{Repeatable: true}, func() int64 { return c.value(first, s.nextval()) }, true)
			s.expect(c.want, got, s.position(), fmt.Sprint(s.warnings))
		})
	}

	t.Run("a sum after a gap and a restart", func(t *testing.T) {
		s := newSetter(t, 1)
		s.elsewhere(100)
		s.nextval()
		s.setElsewhere(1)
		s.expect("12 12 0", s.sum(9), s.position(), fmt.Sprint(s.warnings))
	})

	t.Run("a raise after a gap and a restart", func(t *testing.T) {
		s := newSetter(t, 1)
		s.elsewhere(90)
		s.nextval()
		s.setElsewhere(1)
		got := s.setvalOf(values.Argument{Repeatable: true}, func() int64 { return max(s.nextval(), 50) }, true)
		s.expect("50 50 0", got, s.position(), fmt.Sprint(s.warnings))
	})

	t.Run("a later function's read does not erase a gap", func(t *testing.T) {
		s := newSetter(t, 1)
		s.outlook = values.Outlook{Scope: 2, Outer: 1, Effect: setvals.Possible}
		v := s.nextval()
		s.node.turn = 0 // The turn lapses.
		s.elsewhere(10)
		s.nextval()
		s.state.EndScope(1, 2)

		s.outlook.Scope++
		s.lastValue()
		s.state.EndScope(1, 3)

		s.outlook = values.Outlook{Scope: 1, Effect: setvals.Possible}
		s.expect("110 1", s.setval(v+99, true), fmt.Sprint(s.warnings))
	})

	t.Run("a sum whose nextval returns the same value again", func(t *testing.T) {
		s := newSetter(t, 1)
		s.nextval()
		s.elsewhere(10)
		got := s.setvalOf(values.Argument{Repeatable: true}, func() int64 {
			s.setElsewhere(21)
			return s.nextval() + 9
		}, true)
		s.expect("31 31 0", got, s.position(), fmt.Sprint(s.warnings))
	})

	t.Run("a sum after a cached value and two gaps", func(t *testing.T) {
		s := newSetter(t, 20)
		s.next(values.Plain)
		for range 2 {
			s.elsewhere(20)
			s.lastValue()
		}
		s.expect("100 100 0", s.sum(29), s.position(), fmt.Sprint(s.warnings))
	})

	t.Run("an earlier function's nextval does not hide a gap", func(t *testing.T) {
		s := newSetter(t, 1)
		s.outlook = values.Outlook{Scope: 2, Outer: 1, Effect: setvals.Possible}
		s.nextval()
		s.state.EndScope(1, 2)

		s.outlook.Scope++
		v := s.lastValue()
		s.elsewhere(200)
		s.lastValue()
		s.expect("40001", s.setval(v+99, true))
	})

	t.Run("the statistics do not hide a gap", func(t *testing.T) {
		for _, before := range []func(*session){func(*session) {}, func(s *session) { s.lastValue() }} {
			s := newSetter(t, 1)
			s.outlook = values.Outlook{Scope: 1, Effect: setvals.Computed}
			before(s)
			s.caller().Saw(s.seq, s.stored().State)
			s.elsewhere(10)
			s.lastValue()
			s.expect("109 1", s.setval(10+99, true), fmt.Sprint(s.warnings))
		}
	})

	t.Run("a later turn does not cover a gap", func(t *testing.T) {
		s := newSetter(t, 1)
		v := s.nextval()
		s.elsewhere(50)
		s.setvalOf(values.Argument{}, func() int64 { return min(s.lastValue(), v+9, s.nextval()) }, true)
		s.expect("62", s.position())
	})

	t.Run("a caller's read does not replace its function's nextval", func(t *testing.T) {
		s := newSetter(t, 1)
		s.outlook = values.Outlook{Scope: 3, Outer: 2, Effect: setvals.Possible}
		v := s.nextval()
		s.state.EndScope(1, 3)
		s.elsewhere(10)

		s.outlook = values.Outlook{Scope: 2, Outer: 1, Effect: setvals.Possible}
		s.lastValue()
		s.expect("110 1", s.setval(v+99, true), fmt.Sprint(s.warnings))
	})

	t.Run("the cached values of several triggers can be given back", func(t *testing.T) {
		s := newSetter(t, 20)
		for i, read := range []func() int64{s.nextval, s.nextval, s.lastValue, s.nextval} {
			s.outlook = values.Outlook{Scope: uint64(i + 2), Outer: 1, Effect: setvals.Possible}
			read()
			s.state.EndScope(1, s.outlook.Scope)
		}
		s.expect("11 11f", s.setval(11, false), s.position())
	})

	t.Run("a block after seqd.advance", func(t *testing.T) {
		s := newSetter(t, 1)
		s.outlook = values.Outlook{Scope: 1, Effect: setvals.Computed}
		s.expect("20", outcome(s.caller().Advance(s, s.seq, 20)))
		s.elsewhere(10)
		s.expect("130 0", s.setval(s.nextval()+99, true), fmt.Sprint(s.warnings))
	})

	t.Run("the trigger of the next row reads again", func(t *testing.T) {
		s := newSetter(t, 1)
		s.outlook = values.Outlook{Scope: 2, Outer: 1, Effect: setvals.Possible}
		s.nextval()
		s.state.EndScope(1, 2)
		s.elsewhere(50)

		s.outlook.Scope++
		s.lastValue()
		s.expect("500 500 0", s.setval(500, true), s.position(), fmt.Sprint(s.warnings))
	})

	for name, c := range map[string]struct {
		value func(s *session, before int64) int64
		want  string
	}{
		"to the earlier value": {func(_ *session, before int64) int64 { return before }, "10 16 0"},
		"for a new block":      {func(s *session, _ int64) int64 { return s.nextval() + 2 }, "3 4 0"},
	} {
		t.Run("a setval after a restart, "+name, func(t *testing.T) {
			s := newSetter(t, 1)
			before := s.lastValue()
			s.elsewhere(5)

			tx := s.begin()
			_, _, err := s.caller().Lock(named(tx), "s", engine.ShareRowExclusive)
			s.must(errors.Join(err, s.restart(tx, 1)))
			s.expect(c.want, s.setval(c.value(s, before), true), s.next(values.Plain), fmt.Sprint(s.warnings))
		})
	}

	t.Run("a nextval under a lock does not continue a turn", func(t *testing.T) {
		s := newSetter(t, 1)
		s.outlook = values.Outlook{Scope: 1, Effect: setvals.Computed}
		v := s.nextval()
		s.elsewhere(5) // The turn has lapsed.

		tx := s.begin()
		seq, at, err := s.caller().Lock(named(tx), "s", engine.ShareRowExclusive)
		s.must(errors.Join(err, tx.AlterSequence(seq, engine.Definition{Params: seq.Params, State: at.State}, at)))
		s.nextval()
		s.expect("40001", s.setval(v+2, true))
	})

	t.Run("a peek after a gap", func(t *testing.T) {
		s := newSetter(t, 1)
		s.nextval()
		s.elsewhere(10)
		s.expect("21 21 0", s.setval(s.nextval()-1, true), s.position(), fmt.Sprint(s.warnings))
	})

	t.Run("own values can be given back", func(t *testing.T) {
		s := newSetter(t, 1)
		before := s.lastValue()
		s.nextval()
		s.nextval()
		s.expect("10 10", s.setval(before, true), s.position())
	})

	t.Run("a block starts at its nextval", func(t *testing.T) {
		s := newSetter(t, 1)
		v := s.nextval()
		s.elsewhere(50)
		s.outlook.Scope++
		s.lastValue()
		s.expect("40001 61", s.setval(v+9, true), s.position())
	})

	t.Run("a raise after a nextval", func(t *testing.T) {
		s := newSetter(t, 1)
		s.nextval()
		s.elsewhere(50)
		s.expect("61 61 0", s.setval(s.lastValue(), true), s.position(), fmt.Sprint(s.warnings))
	})

	t.Run("a second setval is compared too", func(t *testing.T) {
		s := newSetter(t, 1)
		v := s.nextval()
		s.expect("20 30", s.setval(v+9, true), s.setval(v+19, true))
		s.elsewhere(50)
		s.expect("40001 80", s.setval(v+29, true), s.position())
	})

	t.Run("a block after a wraparound", func(t *testing.T) {
		s := newSetter(t, 1)
		s.alter(func(seq *engine.Sequence) { seq.Params.Max, seq.Params.Cycle = 11, true })
		s.nextval()
		v := s.nextval()
		s.expect("3 3", s.setval(v+2, true), s.position())
		s.elsewhere(7)

		s.nextval()
		v = s.nextval()
		s.elsewhere(5)
		s.expect("40001 6", s.setval(v+2, true), s.position())
	})

	t.Run("the session's own advance is no conflict", func(t *testing.T) {
		s := newSetter(t, 1)
		v := s.nextval()
		s.expect("50", outcome(s.caller().Advance(s, s.seq, 50)))
		s.expect("20 20", s.setval(v+9, true), s.position())

		v = s.nextval()
		s.expect("21", outcome(s.caller().Advance(s, s.seq, 1)))
		s.elsewhere(50)
		s.expect("40001 71", s.setval(v+9, true), s.position())
	})

	for name, alter := range map[string]func(*engine.Tx, *engine.Sequence, engine.Position) error{
		"options": (*engine.Tx).SetOptions,
		"parameters": func(tx *engine.Tx, seq *engine.Sequence, at engine.Position) error {
			return tx.AlterSequence(seq, engine.Definition{Params: seq.Params, State: at.State}, at)
		},
	} {
		t.Run("a change of "+name+" hides no conflict", func(t *testing.T) {
			for others, want := range map[uint64]string{0: "20 21 0", 5: "20 21 1", 50: "40001 62 0"} {
				s := newSetter(t, 1)
				v := s.nextval()
				if others > 0 {
					s.elsewhere(others)
				}

				tx := s.begin()
				seq, at, err := s.caller().Lock(named(tx), "s", engine.ShareRowExclusive)
				s.must(errors.Join(err, alter(tx, seq, at)))
				s.expect(want, s.setval(v+9, true), fmt.Sprint(s.nextval()), fmt.Sprint(s.warnings))

				s.warnings = 0
				s.expect(fmt.Sprint(s.nextval()+10, 0), s.sum(9), fmt.Sprint(s.warnings))
			}
		})
	}
}

func TestRepeatedArguments(t *testing.T) {
	t.Run("a spare range needs no turn", func(t *testing.T) {
		s := newSetter(t, 1)
		s.change(func(tx *engine.Tx) error { return tx.Put(engine.AuditLabel(s.seq)) })
		s.overtake(9, 5)
		s.expect("116 116 116 0", s.sum(99), s.position(), s.currval(), fmt.Sprint(s.node.turns))
		s.expect("11-11 18-116 17-17", s.node.audited...)
	})

	t.Run("also if a term has read the position before", func(t *testing.T) {
		s := newSetter(t, 1)
		s.overtake(9, 5)
		value := func() int64 { return min(s.lastValue()*99, 99) + s.nextval() }
		got := s.setvalOf(values.Argument{Repeatable: true}, value, true)
		s.expect("116 116 0", got, s.position(), fmt.Sprint(s.node.turns))
	})

	t.Run("a large block gets one once its size is known", func(t *testing.T) {
		s := newSetter(t, 1)
		s.overtake(9, 5)
		s.expect("10000022 10000022 0", s.sum(9_999_999), s.position(), fmt.Sprint(s.node.turns))
	})

	t.Run("a jump to a constant gets none", func(t *testing.T) {
		s := newSetter(t, 1)
		s.overtake(2, 5)
		got := s.setvalOf(values.Argument{Repeatable: true}, func() int64 { return max(s.nextval(), 5000) }, true)
		s.expect("5000 5000 1", got, s.position(), fmt.Sprint(s.node.turns))
	})

	t.Run("nor does a short one in a small sequence", func(t *testing.T) {
		s := newSetter(t, 1)
		s.alter(func(seq *engine.Sequence) { seq.Params.Max = 1000 })
		s.overtake(1, 5)
		got := s.setvalOf(values.Argument{Repeatable: true}, func() int64 { return max(s.nextval(), 500) }, true)
		s.expect("500 500", got, s.position())
	})

	t.Run("the last values are not used up", func(t *testing.T) {
		s := newSetter(t, 1)
		s.alter(func(seq *engine.Sequence) { seq.Params.Max = 110 })
		s.overtake(1, 5)
		s.expect("22003 17", s.sum(99), s.position())
	})

	t.Run("the attempts are limited", func(t *testing.T) {
		s := newSetter(t, 5)
		s.overtake(99, 200)
		s.expect("40001", s.sum(99))
	})

	t.Run("with another increment", func(t *testing.T) {
		s := newSetter(t, 1)
		s.node.beforeSwaps = []func(){func() {
			s.alter(func(seq *engine.Sequence) { seq.Params.Increment = 3 })
			s.elsewhere(1)
		}}
		s.expect("26 0", s.sum(9), fmt.Sprint(s.warnings))
	})
}

func TestCachedValues(t *testing.T) {
	// The session has 12 to 30 in its cache, and another session has the values up to 50.
	withStaleCache := func(t *testing.T) *session {
		s := newSetter(t, 20)
		s.next(values.Plain)
		s.elsewhere(20)
		return s
	}

	t.Run("a block within the cache", func(t *testing.T) {
		s := withStaleCache(t)
		s.expect("21 50 51", s.sum(9), s.position(), s.next(values.Plain))
	})

	t.Run("a block beyond the cache", func(t *testing.T) {
		s := withStaleCache(t)
		s.expect("150 150", s.sum(99), s.position())
	})

	t.Run("a block after a read", func(t *testing.T) {
		s := withStaleCache(t)
		s.lastValue()
		s.expect("150 150", s.sum(99), s.position())
	})

	t.Run("a function skips the cache", func(t *testing.T) {
		s := withStaleCache(t)
		s.outlook = values.Outlook{Scope: 1, Effect: setvals.Computed}
		s.expect("150 150 1", s.setval(s.nextval()+99, true), s.position(), fmt.Sprint(s.node.turns))
	})

	t.Run("unless it is alone", func(t *testing.T) {
		s := newSetter(t, 20)
		s.next(values.Plain)
		s.outlook = values.Outlook{Scope: 1, Effect: setvals.Computed}
		s.expect("111 111", s.setval(s.nextval()+99, true), s.position())
	})

	t.Run("a branch keeps the cache until it has been taken", func(t *testing.T) {
		s := withStaleCache(t)
		s.outlook = values.Outlook{Scope: 1, Effect: setvals.Possible}
		s.expect("12 40001", fmt.Sprint(s.nextval()), s.setval(s.nextval()+30, true))
		s.state.EndStatement(1)

		s.next(values.Plain)
		s.elsewhere(20)
		s.expect("121 121", s.setval(s.nextval()+30, true), s.position())
	})

	t.Run("the same goes for the node cache", func(t *testing.T) {
		s := newSetter(t, 1)
		s.alter(func(seq *engine.Sequence) {
			seq.Order = engine.OrderNode
			seq.Options = &engine.LabelOptions{Offline: 30}
		})

		s.outlook = values.Outlook{Scope: 1, Effect: setvals.Possible}
		s.lastValue()
		v := s.nextval()
		s.expect("1 0", fmt.Sprint(s.node.requests, s.node.turn))

		s.elsewhere(200) // The node cache has them.
		s.expect("40001", s.setval(v+99, true))
		s.state.EndStatement(1)

		s.nextval() // The first statement of the retry takes no block.
		s.state.EndStatement(1)
		s.expect("312 1", s.setval(s.nextval()+99, true), fmt.Sprint(s.node.requests))
		s.state.EndStatement(1)

		for range 9 { // The last statement uses the node cache again.
			s.nextval()
			s.state.EndStatement(1)
		}
		s.expect("2", fmt.Sprint(s.node.requests))
	})

	t.Run("a block after a range of a private position", func(t *testing.T) {
		s := newSetter(t, 20)
		s.must(s.restart(s.begin(), 1))
		s.expect("1 21 121", s.next(values.Plain), s.next(values.Range), s.sum(99))
	})

	t.Run("a constant is not compared", func(t *testing.T) {
		s := withStaleCache(t)
		s.outlook = values.Outlook{Scope: 1, Effect: setvals.Constant}
		s.expect("12", fmt.Sprint(s.nextval()))
		s.expect("15 15", s.setvalOf(values.Argument{Constant: true}, func() int64 { return 15 }, true), s.position())
	})
}

func TestTurns(t *testing.T) {
	expected := values.Outlook{Scope: 1, Effect: setvals.Computed}
	for name, c := range map[string]struct {
		run  func(*session)
		want string // The number of turns, and whether one is left.
	}{
		"one for each scope": {func(s *session) {
			s.lastValue()
			s.nextval()
			s.node.turn = 0 // It lapses.
			s.nextval()
			s.nextval()
		}, "1 false"},
		"one more for another scope": {func(s *session) {
			s.nextval()
			s.outlook.Scope++
			s.nextval()
		}, "2 true"},
		"one more after a setval": {func(s *session) {
			s.setval(s.nextval()+9, true)
			s.nextval()
		}, "2 true"},
		"a move back ends it": {func(s *session) { s.setval(s.nextval()-5, true) }, "1 false"},
		"its function ends it": {func(s *session) {
			s.outlook.Scope = 7
			s.nextval()
			s.state.EndScope(1, 7)
		}, "1 false"},
		"another function does not": {func(s *session) {
			s.nextval()
			s.state.EndScope(1, 7)
		}, "1 true"},
		"the statement ends it": {func(s *session) {
			s.nextval()
			s.state.EndStatement(1)
		}, "1 false"},
		"none for the plain sum": {func(s *session) { s.sum(9) }, "0 false"},
		"none without UPDATE": {func(s *session) {
			s.grant(acl.Usage)
			s.nextval()
		}, "0 false"},
		"none in a read-only transaction": {func(s *session) {
			s.view.ReadOnly = true
			s.lastValue()
		}, "0 false"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSetter(t, 1)
			s.outlook = expected
			c.run(s)
			s.expect(c.want, fmt.Sprint(s.node.turns, s.node.turn != 0))
		})
	}
}

func TestBlockOfRecreatedSequence(t *testing.T) {
	recreate := func(s *session) func() {
		return func() {
			s.recreate()
			s.grant(acl.Usage | acl.Update)
		}
	}

	s := newSetter(t, 1)
	s.node.before = recreate(s)
	s.expect("10 11", s.sum(9), s.next(values.Plain))

	s = newSetter(t, 1)
	s.node.beforeSwaps = []func(){recreate(s)}
	s.expect("10 11", s.sum(9), s.next(values.Plain))

	// The successor appears between the two attempts of a probe, and has a conflict too.
	s = newSetter(t, 1)
	s.nextval()
	s.elsewhere(10)
	attempts := 0
	s.expect("13", s.setvalOf(values.Argument{Repeatable: true}, func() int64 {
		v := s.nextval()
		switch attempts++; attempts {
		case 1:
			s.node.before = recreate(s)
		case 2:
			successor := engine.SequenceID{Database: s.database, Sequence: named(s.begin()).OID}
			_, _, err := s.node.Backend.Sequence(successor).NextRange(t.Context(), 2, 2, false)
			s.must(err)
		}
		return v + 9
	}, true))

	// The statement has already taken a block of the predecessor.
	s = newSetter(t, 1)
	s.setval(s.nextval()+9, true)
	s.node.before = recreate(s)
	s.expect("10 11", s.sum(9), s.next(values.Plain))

	s = newSetter(t, 1)
	v := s.nextval()
	s.change(func(tx *engine.Tx) error { return tx.Drop(named(tx)) })
	s.expect("42P01", s.setval(v+9, true))

	s = newSetter(t, 1)
	s.node.beforeSwaps = []func(){recreate(s)}
	s.expect("42P01 1", s.setval(s.nextval()+9, true), s.next(values.Plain))
}

func TestBlockAfterDeferredSkip(t *testing.T) {
	s := newSetter(t, 1)
	s.begin()

	eighty := func(*engine.Sequence, sequence.State) (uint64, error) { return 80, nil }
	s.expect("90", outcome(s.caller().Skip(s.seq, eighty, true /* atCommit */)))
	s.expect("95 105 0", s.setval(s.lastValue()+5, true), s.sum(9), fmt.Sprint(s.warnings))
}

func TestBlockIsChargedAsOneValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Second) // Let the goroutine that distributes the quota exit.

		s := newSetter(t, 1)
		s.view.Rate = 2
		s.expect("110 210 "+canceled, s.sum(99), s.sum(99), s.next(values.Plain))
	})
}
