package allocator

import (
	"errors"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/engine"
	"seqd/engine/sequence"
)

func offlineSequence(l *fakeLog, seconds uint32, maximum int64) *Sequence {
	s := l.create("s", func(p *sequence.Params) { p.Max = maximum })
	r := l.alter(s, nil, func(def *engine.Sequence) {
		def.Order = engine.OrderNode
		def.Options = &engine.LabelOptions{Offline: seconds}
	})
	if r.Err != nil {
		l.t.Fatal(r.Err)
	}

	return s
}

// A restore skips only as many values as the caches can hold, so a larger cache would lead to duplicates.
func TestTopUpSize(t *testing.T) {
	const prelog, large = 1000, 1 << 40
	for _, c := range []struct {
		name        string
		offline     uint32
		maximum     int64
		request     TopUp
		limit, want uint64
	}{
		{"empty cache", 60, large, TopUp{Target: 100}, prelog, 100},
		{"below low water", 60, large, TopUp{Target: 100, Have: 89}, prelog, 11},
		{"at low water", 60, large, TopUp{Target: 100, Have: 90}, prelog, 0},
		{"above PrelogMax", 60, large, TopUp{Target: large, Have: 1}, prelog, prelog - 1},
		{"above PrelogMax and waiting", 60, large, TopUp{Target: large, Waiting: true}, prelog, prelog},
		{"small sequence", 60, 5*reserveDivisor + 1, TopUp{Target: 100}, 5, 5},
		{"almost exhausted", 60, 9, TopUp{Target: 100}, 0, 0},
		{"almost exhausted and waiting", 60, 9, TopUp{Target: 100, Waiting: true}, 0, 1},
		{"not offline", 0, large, TopUp{Target: 100}, 0, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := newFakeLog(t, prelog, nil)
			s := offlineSequence(l, c.offline, c.maximum)
			p := s.StartTopUp(bounded(t), c.request)
			f := p.Wait(bounded(t))
			must.OK(t, f.Err)

			var got uint64
			if f.Block.Increment != 0 {
				got = f.Block.Count()
				at := l.position(s.id)
				if !at.State.IsCalled || at.State.LastValue < int64(got) || f.Epoch != at.Epoch {
					t.Errorf("the replicated position %+v does not cover %+v", at, f)
				}
			}

			if got != c.want || p.Limit != c.limit {
				t.Errorf("got %d values and the limit %d, want %d and %d", got, p.Limit, c.want, c.limit)
			}
			if next := value(t, s, 1); next != int64(got)+1 {
				t.Errorf("nextval returned %d after a top-up of %d values", next, got)
			}
		})
	}
}

// A successful top-up lets the node use its cache, so it must fail even if it needs no values.
func TestTopUpNeedsLeaderAndUnlockedSequence(t *testing.T) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	s := offlineSequence(l, 60, 1<<40)
	expect := func(want error) {
		t.Helper()
		for _, have := range []uint64{10, 0} {
			if f := s.StartTopUp(bounded(t), TopUp{Target: 10, Have: have}).Wait(bounded(t)); !errors.Is(f.Err, want) {
				t.Fatalf("with %d cached values: got %+v, want the error %v", have, f, want)
			}
		}
	}

	holdSequence(t, s, 1)
	expect(ErrBlocked)
	l.a.Unlock(1)
	expect(nil)
	l.crash()
	expect(ErrNotServing)
}
