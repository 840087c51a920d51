package node

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/raftfsm/logtest"
)

// rewriteComment replaces one comment several times by text that compresses to about size bytes.
func rewriteComment(t *testing.T, n *Node, times, size int) {
	t.Helper()

	text := make([]byte, size)
	for range times {
		_, _ = rand.Read(text)
		tx := engine.Begin(n.Catalog(), engine.PostgresDatabase, nil)
		err := tx.SetComment(&engine.Comment{
			Class: engine.ClassSchema,
			OID:   engine.PublicNamespace,
			Text:  hex.EncodeToString(text),
		})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := n.Commit(t.Context(), me, tx.Commit()); err != nil {
			t.Fatal(err)
		}
	}
}

// awaitLogBytes waits until the store of the node holds at most limit bytes of entries.
func awaitLogBytes(t *testing.T, n *Node, limit int) {
	t.Helper()

	eventually(t, "a log within its budget", func() bool {
		store := n.raftLog
		size := 0
		var l raft.Log
		for i, _ := store.LastIndex(); store.GetLog(i, &l) == nil; i-- {
			size += len(l.Data)
		}
		return size <= limit
	})
}

func TestLogIsBoundedInBytes(t *testing.T) {
	testskip.Sequential(t)

	const budget, entry = 128 << 10, 20 << 10
	t.Run("in memory", func(t *testing.T) {
		n := open(t, Config{Ephemeral: true, logBudget: budget})
		rewriteComment(t, n, 40, entry)
		awaitLogBytes(t, n, 2*budget)
	})

	t.Run("already too long at the start", func(t *testing.T) {
		dir := t.TempDir()
		n := open(t, Config{DataDir: dir})
		rewriteComment(t, n, 40, entry)
		if err := n.snapshot(); err != nil {
			t.Fatal(err)
		}
		closeNode(t, n)
		awaitLogBytes(t, open(t, Config{DataDir: dir, logBudget: budget}), 2*budget)
	})

	t.Run("in a cluster that a node joins", func(t *testing.T) {
		inVirtualTime(t, Config{logBudget: budget}, func(t *testing.T, x *testCluster) {
			x.start(2)
			leader := x.leader()
			n := leader.node.Load()
			rewriteComment(t, n, 40, entry)

			for _, member := range x.running() {
				awaitLogBytes(t, member, 2*budget)
			}

			late := x.add()
			late.config.Join = []string{leader.addr}
			late.start()
			eventually(t, "the same state", func() bool {
				return bytes.Equal(content(t, late.node.Load()), content(t, n))
			})
		})
	})
}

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
	// One change too few.
	n.compactor.Applied(&engine.Allocate{Calls: []engine.KeyCall{{Keys: make([]string, 1<<20-1)}}})
	call := engine.KeyCall{ID: id, Keys: slices.Repeat([]string{"a"}, engine.MaxAllocate)}
	r, err := n.Propose(t.Context(), &engine.Allocate{Calls: []engine.KeyCall{call}})
	if err != nil || r.Keys[0].Err != nil {
		t.Fatal(err, r)
	}

	eventually(t, "a snapshot includes the allocations", func() bool {
		list, err := n.store.Snapshots.List()
		return err == nil && len(list) > 0 && list[0].Index > before
	})
}
