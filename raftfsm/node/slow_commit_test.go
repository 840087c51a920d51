package node

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/engine/counters"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/keyed"
	"seqd/raftfsm/logtest"
)

// One commit is slow because it has chunks, and the next because it deletes a key with many requests.
func TestSlowCommitPostponesOnlyItsOwnCalls(t *testing.T) {
	var c Config
	var atCommit atomic.Pointer[func()]
	c.Seams.Applying = func(l *raft.Log) {
		if e, _ := codec.DecodeEntry(l.Data); e.Command != nil && atCommit.Load() != nil {
			(*atCommit.Swap(nil))()
		}
	}

	c.Ephemeral = true
	c.Timing = defaultTiming
	c.Timing.Tick = time.Hour
	n := open(t, c)
	own := create(t, n, "own", nil)
	other := create(t, n, "other", nil)

	propose := func(c engine.Command) []engine.KeyResult {
		r, err := n.Propose(t.Context(), c)
		if err != nil || r.Err != nil {
			t.Error(err, r.Err)
		}
		return r.Keys
	}

	propose(&engine.Commit{
		Database: own.Database,
		Writes:   []engine.Write{&engine.Put{Object: logtest.KeysExtension()}},
	})
	var load []engine.ChangeKeys
	for i := range 70000 {
		load = append(load, engine.ChangeKeys{
			Sequence: own.Sequence,
			Requests: []counters.Request{{Key: "k", ID: fmt.Sprint(i), Value: 1}},
		})
	}

	calls := &engine.Allocate{Calls: []engine.KeyCall{{ID: other, Keys: []string{"a"}}, {ID: own, Keys: []string{"a"}}}}
	for i, changes := range [][]engine.ChangeKeys{
		load,
		{{Sequence: own.Sequence, Delete: []engine.KeyValue{{Key: "k", Value: 1}}}},
	} {
		var postponed []engine.KeyResult
		check := func() {
			postponed = n.postponed(calls)
			if postponed != nil {
				postponed = propose(calls)
			}
			if n.postponed(&engine.Allocate{Calls: calls.Calls[:1]}) != nil || len(n.slow.turn) == 0 {
				t.Error("the other sequence must not wait, and a tick must")
			}
		}

		atCommit.Store(&check)
		propose(&engine.Commit{Database: own.Database, Keys: changes, KeyRoom: engine.UnlimitedRoom})
		if len(postponed) != 2 || postponed[0].Err != nil || !keyed.IsPostponed(postponed[1]) {
			t.Errorf("during commit %d: %+v", i, postponed)
		}

		for _, r := range propose(calls) {
			if !slices.Equal(r.Values, []int64{int64(i + 1)}) {
				t.Errorf("after commit %d: %+v", i, r)
			}
		}
	}
}
