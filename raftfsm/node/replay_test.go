package node

import (
	"slices"
	"testing"

	"seqd/engine"
	"seqd/raftfsm/logtest"
)

// TestKeyedAllocationsCauseSnapshot checks that a restart does not have to replay an unlimited number of allocations,
// even if their log entries are few and small.
func TestKeyedAllocationsCauseSnapshot(t *testing.T) {
	t.Parallel()
	n := open(t, Config{Ephemeral: true})
	id := create(t, n, "chats", nil)
	tx := engine.Begin(n.Catalog(), id.Database, nil)
	if err := tx.Put(logtest.KeysExtension()); err != nil {
		t.Fatal(err)
	}
	if r, err := n.Propose(t.Context(), tx.Commit()); err != nil || r.Err != nil {
		t.Fatal(err, r.Err)
	}
	before := n.raft.LastIndex()
	n.keyChanges.count.Store(replayLeast*replayStep - engine.MaxAllocate)
	call := engine.KeyCall{ID: id, Keys: slices.Repeat([]string{"a"}, engine.MaxAllocate)}
	if r, err := n.Propose(t.Context(), &engine.Allocate{Calls: []engine.KeyCall{call}}); err != nil || r.Keys[0].Err != nil {
		t.Fatal(err, r)
	}
	eventually(t, "a snapshot includes the allocations", func() bool {
		list, err := n.snapshots.List()
		return err == nil && len(list) > 0 && list[0].Index > before
	})
}

func TestLargeStateNeedsMoreChangesForSnapshot(t *testing.T) {
	var k keyChanges
	k.count.Store(2_000_000)
	if !k.due(1_000_000) || k.due(10_000_000) {
		t.Errorf("due with one million keys: %v; with ten million: %v", k.due(1_000_000), k.due(10_000_000))
	}
}
