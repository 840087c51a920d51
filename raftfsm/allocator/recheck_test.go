package allocator

import (
	"testing"

	"seqd/engine"
	"seqd/engine/sequence"
)

// TestLockNeedsRecheck checks that a lock can reuse the last Recheck entry only if no node has learned since that the
// sequence is unlocked.
func TestLockNeedsRecheck(t *testing.T) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	cacheTen := func(p *sequence.Params) { p.Cache = 10 }
	s := l.create("s", cacheTen)
	other := l.create("other", cacheTen)

	want := func(when string, s *Sequence, wantNeeded bool, wantIndex uint64) {
		t.Helper()
		if needed, cached, index := s.NeedsRecheck(); needed != wantNeeded || !cached || index != wantIndex {
			t.Errorf("%s: NeedsRecheck = %t, %t, %d; want %t, true, %d",
				when, needed, cached, index, wantNeeded, wantIndex)
		}
	}

	want("under a new leader", s, true, 0)
	for range 2 {
		if _, err := l.propose(bounded(t), &engine.Recheck{}); err != nil {
			t.Fatal(err)
		}

		want("after a Recheck entry", s, false, l.index)
		if err := l.a.AwaitUnlock(bounded(t), 1, s.id); err != nil {
			t.Fatal(err)
		}

		want("after a node has asked", s, true, 0)
		want("after a node has asked about another sequence", other, false, l.index)
	}

	l.a.Stop()
	l.a.Start(l.term)
	want("in a later leadership", other, true, 0)

	if needed, cached, _ := l.create("uncached", nil).NeedsRecheck(); needed || cached {
		t.Errorf("with CACHE 1: NeedsRecheck = %t, %t; want false, false", needed, cached)
	}
}
