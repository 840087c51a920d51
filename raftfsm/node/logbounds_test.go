package node

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"seqd/engine"
)

// rewriteComment replaces one comment several times by text that compresses to about size bytes.
func rewriteComment(t *testing.T, n *Node, times, size int) {
	t.Helper()
	text := make([]byte, size)
	for range times {
		_, _ = rand.Read(text)
		tx := engine.Begin(n.Catalog(), engine.PostgresDatabase, nil)
		if err := tx.Put(&engine.Comment{Class: engine.ClassSchema, OID: engine.PublicNamespace, Text: hex.EncodeToString(text)}); err != nil {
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
		store, size := n.bounded.LogStore, 0
		var l raft.Log
		for i, _ := store.LastIndex(); store.GetLog(i, &l) == nil; i-- {
			size += len(l.Data)
		}
		return size <= limit
	})
}

func TestLogIsBoundedInBytes(t *testing.T) {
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
			eventually(t, "the same state", func() bool { return bytes.Equal(content(t, late.node.Load()), content(t, n)) })
		})
	})
}

// uncached is a store that fails every read, so that a successful read must come from the cache.
type uncached struct{ raft.LogStore }

func (uncached) GetLog(uint64, *raft.Log) error { return raft.ErrLogNotFound }

func TestLogCache(t *testing.T) {
	b := newBoundedLog(uncached{raft.NewInmemStore()}, logBudget, 0, nil)
	data := make([]byte, logCacheBytes+1)
	store := func(first, last uint64, size int) (err error) {
		for i := first; i <= last; i++ {
			err = errors.Join(err, b.StoreLog(&raft.Log{Index: i, Data: data[:size]}))
		}
		return err
	}
	for _, step := range []struct {
		name        string
		do          func() error
		first, last uint64 // The range of entries that is cached after the step.
	}{
		{"many entries", func() error { return store(1, 2000, 1) }, 2001 - logCacheEntries, 2000},
		{"large entries", func() error { return store(2001, 2010, logCacheBytes/4) }, 2007, 2010},
		{"truncation", func() error { return b.DeleteRange(2010, 2010) }, 2007, 2009},
		{"compaction", func() error { return b.DeleteRange(1, 2007) }, 2008, 2009},
		{"an entry above the limit", func() error { return store(2010, 2010, len(data)) }, 2010, 2010},
		{"a gap", func() error { return store(2500, 2501, 1) }, 2500, 2501},
		{"deletion below the gap", func() error { return b.DeleteRange(2008, 2010) }, 2500, 2501},
	} {
		if err := step.do(); err != nil {
			t.Fatal(err)
		}
		for i := range uint64(3000) {
			var l raft.Log
			cached := b.GetLog(i, &l) == nil
			if cached != (step.first <= i && i <= step.last) || cached && l.Index != i {
				t.Fatalf("after %s: entry %d: cached %v, read as entry %d", step.name, i, cached, l.Index)
			}
		}
	}
}

// TestEphemeralNodeOffersCompleteSnapshots checks that a snapshot stays available while the next is written.
func TestEphemeralNodeOffersCompleteSnapshots(t *testing.T) {
	n := open(t, Config{Ephemeral: true})
	create(t, n, "s", nil)
	if err := n.snapshot(); err != nil {
		t.Fatal(err)
	}
	const unfinished = 1 << 40
	if _, err := n.snapshots.Create(raft.SnapshotVersionMax, unfinished, 1, raft.Configuration{}, 1, n.trans); err != nil {
		t.Fatal(err)
	}
	if list, err := n.snapshots.List(); err != nil || len(list) != 1 || list[0].Index == unfinished {
		t.Errorf("snapshots %+v, error %v", list, err)
	}
}
