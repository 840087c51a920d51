package skip

import (
	"math"
	"strings"
	"testing"

	"seqd/engine"
	"seqd/engine/sequence"
)

// offlineStore returns a store with the sequences "s" and "plain". In database a, "s" has the given offline period.
func offlineStore(t *testing.T, p sequence.Params, seconds uint32) *engine.Store {
	t.Helper()

	s := newStore(t, p, 1, []string{"s", "plain"})
	db, _ := s.Catalog().DatabaseByOID(first.Database)
	old, _ := db.SequenceByOID(first.Sequence)
	put := &engine.PutSequence{Sequence: *old, Expect: old.Version}
	put.Sequence.Order = engine.OrderNode
	put.Sequence.Options = &engine.LabelOptions{Offline: seconds}

	if r := s.Apply(5, &engine.Commit{Database: db.OID, Writes: []engine.Write{put}}); r.Err != nil {
		t.Fatal(r.Err)
	}

	return s
}

func TestSkipCoversOfflineCaches(t *testing.T) {
	integer := ascending
	integer.Max = math.MaxInt32
	plain := engine.SequenceID{Database: first.Database, Sequence: first.Sequence + 1}
	for _, c := range []struct {
		name        string
		params      sequence.Params
		plan        Plan
		want, plain int64 // Number of skipped values.
	}{
		{"idle", ascending, Plan{Largest: 33}, 4096 + 16<<22, 4096},
		{"small range", integer, Plan{Largest: 33}, 4096 + 16*(1<<21-1), 4096},
		{"raised --prelog-max", ascending,
			Plan{Largest: 33, Rates: []engine.SequenceRate{{ID: first, PerDay: 10_000 * 86400}}},
			4096 + 16*45_000_000, 4096},
		{"--skip", ascending, Plan{Steps: new(uint64(7))}, 7, 7},
	} {
		s := offlineStore(t, c.params, engine.MaxOffline)
		c.plan.Written = now
		c.plan.Now = now
		c.plan.Apply(s, 9)
		for id, want := range map[engine.SequenceID]int64{first: c.want, plain: c.plain} {
			if pos, _ := s.Position(id); pos.State.LastValue-1 != want {
				t.Errorf("%s: sequence %d skipped %d values, want %d", c.name, id.Sequence, pos.State.LastValue-1, want)
			}
		}
	}
}

func TestReportNamesLongestOfflinePeriod(t *testing.T) {
	if text := (Plan{}).Apply(offlineStore(t, ascending, 0), 9).String(); strings.Contains(text, "offline") {
		t.Errorf("no sequence has the option:\n%s", text)
	}

	reduced := map[engine.SequenceID]uint32{{Database: 1001, Sequence: first.Sequence + 1}: 120}
	for want, plan := range map[string]Plan{"30s,a: public.s": {}, "2min,b: public.plain": {OldOffline: reduced}} {
		period, name, _ := strings.Cut(want, ",")
		text := plan.Apply(offlineStore(t, ascending, 30), 9).String()
		if !strings.Contains(text, "at least "+period+".") || !strings.Contains(text, "such as "+name+"\n") {
			t.Errorf("no %q in:\n%s", want, text)
		}
	}
}
