package raftlog

import (
	"errors"
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
)

// uncached is a store that fails every read, so that a successful read must come from the cache.
type uncached struct{ raft.LogStore }

func (uncached) GetLog(uint64, *raft.Log) error { return raft.ErrLogNotFound }

func TestLogCache(t *testing.T) {
	b := newBoundedLog(uncached{raft.NewInmemStore()}, logBudget, 0, nil, func() {})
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
			if cached != (step.first <= i && i <= step.last) || (cached && l.Index != i) {
				t.Fatalf("after %s: entry %d: cached %v, read as entry %d", step.name, i, cached, l.Index)
			}
		}
	}
}

// decoding is a store that reads into the caller's buffer, as raft-boltdb does.
type decoding struct{ raft.LogStore }

func (decoding) GetLog(_ uint64, l *raft.Log) error {
	l.Data = append(l.Data[:0], "disk"...)
	return nil
}

// TestReadsDoNotOverwriteTheCache reads a cached entry and an older one into the same variable.
func TestReadsDoNotOverwriteTheCache(t *testing.T) {
	b := newBoundedLog(decoding{raft.NewInmemStore()}, logBudget, 1, nil, func() {})
	var l raft.Log
	err := errors.Join(b.StoreLog(&raft.Log{Index: 2, Data: []byte("cached")}),
		b.GetLog(2, &l), b.GetLog(1, &l), b.GetLog(2, &l))
	if err != nil || string(l.Data) != "cached" {
		t.Errorf("the entry is %q: %v", l.Data, err)
	}
}

// TestLogDoesNotRetainResults stores an entry that is part of a larger object, as the entries of a leader are.
func TestLogDoesNotRetainResults(t *testing.T) {
	type future struct {
		log    raft.Log
		result []int64
	}

	f := &future{raft.Log{Index: 1, Data: []byte("entry")}, make([]int64, 4096)}
	b := newBoundedLog(raft.NewInmemStore(), logBudget, 0, nil, func() {})
	result := weak.Make(&f.result[0])
	if err := b.StoreLog(&f.log); err != nil {
		t.Fatal(err)
	}

	runtime.GC()
	if result.Value() != nil {
		t.Error("the log keeps the result of its entry in memory")
	}

	var l raft.Log
	if err := b.GetLog(1, &l); err != nil || string(l.Data) != "entry" {
		t.Errorf("GetLog returned %q, %v", l.Data, err)
	}
}

// sizedSnapshots is a snapshot store whose newest snapshot appears to have the given size.
type sizedSnapshots struct {
	raft.SnapshotStore
	size int64
}

func (s *sizedSnapshots) List() ([]*raft.SnapshotMeta, error) {
	return []*raft.SnapshotMeta{{Size: s.size}}, nil
}

// limits implements Raft for a follower that has committed nothing.
type limits raft.ReloadableConfig

func (l *limits) State() raft.RaftState                   { return raft.Follower }
func (l *limits) CurrentTerm() uint64                     { return 0 }
func (l *limits) CommitIndex() uint64                     { return 0 }
func (l *limits) ReloadableConfig() raft.ReloadableConfig { return raft.ReloadableConfig(*l) }

func (l *limits) ReloadConfig(c raft.ReloadableConfig) error {
	*l = limits(c)
	return nil
}

func TestSnapshotsOfLargeStateAreRare(t *testing.T) {
	snapshots := &sizedSnapshots{}
	c := &limits{SnapshotThreshold: 100, TrailingLogs: 200}
	l, err := New(Config{Store: raft.NewInmemStore(), Snapshots: snapshots})
	must.OK(t, err)
	l.Attach(c)

	for _, x := range []struct {
		size  int64
		scale uint64
	}{{250 << 20, 15}, {1 << 20, 1}} {
		snapshots.size = x.size
		l.AdaptToSnapshot()
		if c.SnapshotThreshold != x.scale*100 || c.TrailingLogs != x.scale*200 {
			t.Errorf("after a snapshot of %d bytes: %+v", x.size, c)
		}
	}
}

// TestBudget checks that the log keeps one budget of entries, and asks for a snapshot when it would free another.
func TestBudget(t *testing.T) {
	fsm := &appliedUpTo{}
	c := &limits{TrailingLogs: 200}
	full := false
	l, err := New(Config{
		Store:      raft.NewInmemStore(),
		Snapshots:  &sizedSnapshots{},
		FSM:        fsm,
		Budget:     30,
		Now:        func() time.Duration { return 0 },
		OverBudget: func() { full = true },
	})
	must.OK(t, err)
	l.Attach(c)

	for i := uint64(1); i <= 7; i++ {
		must.OK(t, l.StoreLog(&raft.Log{Index: i, Data: make([]byte, 10)}))
		if full != (i == 7) || (c.TrailingLogs == 3) != (i > 3) {
			t.Errorf("with %d entries: over budget: %v, %d entries are kept", i, full, c.TrailingLogs)
		}
	}

	for applied, want := range map[uint64]bool{3: false, 4: true} {
		fsm.index = applied
		if l.NeedsSnapshot() != want {
			t.Errorf("with %d entries applied: NeedsSnapshot = %v", applied, !want)
		}
	}
}
