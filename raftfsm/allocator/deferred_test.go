package allocator

import (
	"fmt"
	"testing"
	"time"

	"seqd/engine/sequence"
)

func createMany(l *fakeLog, n int) (list []*Sequence) {
	for i := range n {
		list = append(list, l.create(fmt.Sprint("s", i), nil))
	}
	return list
}

// awaitCondition polls until the condition holds.
func awaitCondition(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !holds(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func TestExpectedCallsShareAnEntry(t *testing.T) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	list := createMany(l, 100)
	for _, s := range list {
		s.Expect()
	}

	for _, s := range list {
		v := value(t, s, 1)
		// The state and the gap after a crash are those of a single nextval call in PostgreSQL.
		if at, stored := exact(t, s), l.position(s.id).State; v != 1 || at.LogCount != 32 || stored.LastValue != 33 {
			t.Fatalf("value %d, position %+v, replicated position %+v", v, at, stored)
		}
	}

	if n := l.entries.Load(); n > 20 {
		t.Errorf("%d log entries for %d sequences", n, len(list))
	}
}

func TestUnusedExpectationIsReleased(t *testing.T) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	s := l.create("s", nil)
	unused := sequence.State{LastValue: 1}
	s.Expect()
	awaitCondition(t, "the values are reserved", func() bool { return l.entries.Load() > 0 })

	uses := l.a.Uses()
	if len(uses) != 1 || !uses[0].Expected || uses[0].Allocated != 0 || uses[0].Position.State != unused {
		t.Errorf("usage statistics: %+v", uses)
	}

	awaitCondition(t, "the values are released", func() bool { return l.position(s.id).State == unused })
	if v := value(t, s, 1); v != 1 {
		t.Errorf("the first value is %d", v)
	}
}

func TestExpectReservesNothingRisky(t *testing.T) {
	for name, x := range map[string]struct {
		prelog uint64
		change func(*sequence.Params)
	}{
		"no pre-logging":   {0, nil},
		"few values left":  {DefaultPrelogMax, func(p *sequence.Params) { p.Max = 100 }},
		"very large cache": {DefaultPrelogMax, func(p *sequence.Params) { p.Cache = DefaultPrelogMax + 1 }},
	} {
		l := newFakeLog(t, x.prelog, nil)
		s := l.create("s", x.change)
		other := l.create("other", nil)
		s.Expect()
		value(t, other, 1)
		if at := l.position(s.id).State; at.IsCalled {
			t.Errorf("%s: the replicated position is %+v", name, at)
		}
	}
}

// TestLightlyUsedSequencesRefillEarly checks that lightly used sequences are refilled together before a request has to
// wait, and that a crash still skips at most 32 values.
func TestLightlyUsedSequencesRefillEarly(t *testing.T) {
	l := newFakeLog(t, sequence.LogVals, nil)
	l.a.Stop()
	l.a.now = func() time.Duration { return 0 } // All reservations fall into one window, however busy the machine is.
	l.a.Start(l.term)

	for _, s := range createMany(l, maxLight) {
		value(t, s, 1)
	}

	var list []*Sequence
	for i := range 100 {
		list = append(list, l.create(fmt.Sprint("t", i), nil))
		value(t, list[i], 1)
	}

	before := l.entries.Load()
	for _, s := range list {
		for range 17 {
			value(t, s, 1)
		}
	}

	for _, s := range list {
		awaitCondition(t, "the sequence is refilled", func() bool { return l.position(s.id).State.LastValue > 33 })
		if gap := l.position(s.id).State.LastValue - exact(t, s).LastValue; gap != sequence.LogVals {
			t.Fatalf("a crash would skip %d values", gap)
		}
	}

	if n := l.entries.Load() - before; n > 25 {
		t.Errorf("%d log entries for %d sequences", n, len(list))
	}
}
