package compaction

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
)

// node is a log that a snapshot empties, with a running Compactor.
type node struct {
	*Compactor
	large, fails, failed atomic.Bool
	first, attempts      atomic.Uint64
	stored               atomic.Int64
}

func (n *node) AdaptToSnapshot()            {}
func (n *node) NeedsSnapshot() bool         { return n.large.Load() }
func (n *node) FirstIndex() (uint64, error) { return n.first.Load(), nil }

func (n *node) snapshot() error {
	n.attempts.Add(1)
	n.failed.Store(n.fails.Load())
	if n.failed.Load() {
		return errors.New("no space")
	}

	n.first.Add(1)
	n.large.Store(false)
	return nil
}

func withNode(t *testing.T, test func(*testing.T, *node)) {
	synctest.Test(t, func(t *testing.T) {
		n := &node{}
		n.Compactor = New(Config{Snapshot: n.snapshot, Lacking: n.failed.Load, StoredKeys: n.stored.Load})
		go n.Run(n, time.Minute, t.Context().Done())
		test(t, n)
	})
}

// wantAttempts checks the number of snapshots that have been attempted after another second.
func (n *node) wantAttempts(t *testing.T, step string, want uint64) {
	t.Helper()
	time.Sleep(time.Second)
	if got := n.attempts.Load(); got != want {
		t.Errorf("%s: %d attempts in all, want %d", step, got, want)
	}
}

func TestLargeLogIsCompacted(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.Request()
		n.wantAttempts(t, "a small log", 0)

		n.large.Store(true)
		n.Request()
		n.wantAttempts(t, "a large log", 1)

		n.large.Store(true)
		time.Sleep(30 * time.Second)
		n.wantAttempts(t, "a large log, without a request", 2)
	})
}

// Every append to a log that is too large requests a snapshot.
func TestFailingSnapshotsAreRare(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.large.Store(true)
		n.fails.Store(true)
		for range 600 {
			n.Request()
			time.Sleep(100 * time.Millisecond)
		}

		if got := n.attempts.Load(); got < 6 || got > 20 {
			t.Errorf("%d attempts in a minute", got)
		}
	})
}

func TestFailedSnapshotIsRepeatedUntilItSucceeds(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.fails.Store(true)
		n.failed.Store(true)
		time.Sleep(time.Minute)
		n.wantAttempts(t, "while snapshots fail", 2)

		n.fails.Store(false)
		time.Sleep(time.Hour)
		n.wantAttempts(t, "afterward", 3)
	})
}

func TestChangesToKeysCauseSnapshots(t *testing.T) {
	step := &engine.Allocate{Calls: []engine.KeyCall{{Keys: make([]string, replayStep)}}}

	withNode(t, func(t *testing.T, n *node) {
		apply := func(steps int) {
			for range steps {
				n.Applied(step)
			}
		}

		apply(replayLeast - 1)
		n.wantAttempts(t, "too few changes", 0)
		apply(1)
		n.wantAttempts(t, "enough changes", 1)

		n.stored.Store(10 * replayShare * replayStep)
		apply(9)
		n.wantAttempts(t, "too few changes for a large state", 1)
		apply(1)
		n.wantAttempts(t, "enough changes for a large state", 2)
	})
}

func TestDeletingMostRequestsCausesOneSnapshot(t *testing.T) {
	deletion := &engine.Commit{Keys: []engine.ChangeKeys{{Delete: []engine.KeyValue{{Key: "2026"}}}}}

	withNode(t, func(t *testing.T, n *node) {
		for _, step := range []struct {
			name   string
			stored int64
			want   uint64
		}{
			{"growth", 10_000_000, 0},
			{"a minor part is deleted", 6_000_000, 0},
			{"most are deleted", 100_000, 1},
			{"the small rest is deleted", 0, 1},
		} {
			n.stored.Store(step.stored)
			n.Applied(deletion)
			n.wantAttempts(t, step.name, step.want)
		}
	})
}

func TestDueAtShutdown(t *testing.T) {
	for _, c := range []struct {
		entries   uint64
		sequences int
		keyBytes  int64
		want      bool
	}{
		{5000, 10, 1 << 20, true},
		{100, 10, 1 << 20, false},
		{5000, 1_000_000, 0, false},
		{5000, 10, 1 << 30, false},
	} {
		if DueAtShutdown(c.entries, c.sequences, c.keyBytes) != c.want {
			t.Errorf("wrong result for %+v", c)
		}
	}
}
