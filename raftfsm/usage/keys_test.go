package usage

import (
	"math"
	"testing"
	"time"

	"seqd/engine"
	"seqd/raftfsm/allocator"
)

// TestKeysDoNotPredictExhaustion checks that values from keys count toward the displayed rates only.
func TestKeysDoNotPredictExhaustion(t *testing.T) {
	table, now := begin(0), time.Unix(1e9, 0)
	table.date = func() time.Time { return now }
	for range 7200 {
		now = now.Add(time.Second)
		table.CountKeys([]engine.KeyCall{{ID: id}}, []engine.KeyResult{{Values: make([]int64, 10)}})
		table.Count(func() []allocator.Use { return nil })
	}
	u := table.List(0)[0]
	if u.Values != 72_000 || math.Abs(u.Minute-10) > 0.2 || math.Abs(u.Hour-10) > 0.2 || u.Day != 0 || u.Estimated {
		t.Errorf("statistics: %+v", u)
	}
	if rates := table.Rates("c", state(at(0)), now); rates != nil {
		t.Errorf("a restore would use the rates %+v", rates)
	}
	table.End()
	if table.Begin("c", state(at(0)), true); !table.List(0)[0].Estimated {
		t.Error("the count is exact after a change of leader")
	}
}
