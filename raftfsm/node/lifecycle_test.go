package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/seeded"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/internal/seams"
)

// TestKills repeatedly allocates from several sequences and crashes the node.
func TestKills(t *testing.T) {
	t.Parallel()

	random := seeded.New(t)
	rounds := testskip.Count(t, 5, 15)
	c := Config{
		DataDir:           t.TempDir(),
		PrelogMax:         1000,
		SnapshotThreshold: 50,
		SnapshotInterval:  20 * time.Millisecond,
		TrailingLogs:      20,
	}
	n := open(t, c)
	var ids []engine.SequenceID
	for i, cache := range []int64{1, 1, 10} {
		ids = append(ids, create(t, n, fmt.Sprint("s", i), func(p *sequence.Params) { p.Cache = cache }))
	}

	seen := make([]map[int64]bool, len(ids))
	greatest := make([]int64, len(ids))
	for i := range seen {
		seen[i] = map[int64]bool{}
	}

	began := make([]int64, len(ids)) // Position at the start of the round, so that earlier gaps are not counted again.
	for round := range rounds {
		var mu sync.Mutex
		var wg sync.WaitGroup
		for owner := range uint64(8) {
			random := seeded.Fork(random)
			wg.Go(func() {
				for {
					i := random.IntN(len(ids))
					b, _, err := n.Sequence(ids[i]).Next(t.Context(), owner+1)
					if err != nil {
						return
					}

					mu.Lock()
					for v := b.First; v <= b.Last; v++ {
						if seen[i][v] {
							t.Errorf("duplicate value %d from sequence %d", v, i)
						}
						seen[i][v] = true
					}

					greatest[i] = max(greatest[i], b.Last)
					mu.Unlock()
				}
			})
		}

		time.Sleep(time.Duration(random.IntN(60)) * time.Millisecond)
		clean := round%5 == 4
		if clean {
			closeNode(t, n)
		} else {
			kill(t, n)
		}

		wg.Wait()
		n = open(t, c)
		for i, id := range ids {
			at := state(t, n.Sequence(id)).LastValue
			lost := at - max(greatest[i], began[i])
			began[i] = at
			if greatest[i] > 0 && (lost < 0 || lost > 1000+8*10 || (clean && lost != 0)) {
				t.Errorf("sequence %d: %d values were skipped, which is outside the allowed range (clean shutdown: %v)",
					i, lost, clean)
			}
		}
	}

	for i := range ids {
		t.Logf("sequence %d: %d values, the greatest is %d", i, len(seen[i]), greatest[i])
	}
}

// TestCompaction checks that the log is compacted under load, and that the snapshot contains the removed entries.
func TestCompaction(t *testing.T) {
	t.Parallel()

	c := Config{DataDir: t.TempDir(), SnapshotThreshold: 100, SnapshotInterval: 10 * time.Millisecond, TrailingLogs: 50}
	n := open(t, c)
	id := create(t, n, "s", nil)
	s := n.Sequence(id)
	value := int64(0)

	eventually(t, "compaction", func() bool {
		for range 50 {
			value++
			if got := next(t, s); got != value {
				t.Fatalf("value %d, want %d", got, value)
			}
		}
		first, err := n.raftLog.FirstIndex()
		return err == nil && first > 200
	})

	status := n.Status()
	if status.Snapshot < 200 || status.Applied < status.Snapshot || !status.Serving {
		t.Errorf("status %+v", status)
	}

	want := content(t, n)
	kill(t, n)

	n = open(t, c)
	if !bytes.Equal(content(t, n), want) {
		t.Error("the snapshot and the rest of the log produce a different state")
	}
	if got := next(t, n.Sequence(id)); got != value+1 {
		t.Errorf("nextval returned %d, want the value after %d", got, value)
	}
}

func TestCheckpoint(t *testing.T) {
	for _, c := range []Config{{Ephemeral: true}, {DataDir: t.TempDir()}} {
		c.PrelogMax = DefaultPrelogMax
		n := open(t, c)
		s := n.Sequence(create(t, n, "s", nil))
		next(t, s)
		next(t, s)

		for range 2 { // The second checkpoint may have nothing new to write.
			if err := n.Checkpoint(t.Context()); err != nil {
				t.Fatal(err)
			}
		}

		next(t, s)
		wantState(t, s, sequence.State{LastValue: 3, LogCount: 32, IsCalled: true})
		if n.Status().Snapshot == 0 {
			t.Error("no snapshot was made")
		}
	}
}

// TestGroupCommit checks that sequences that need a reservation at the same time share log entries.
func TestGroupCommit(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		m := x.start(1).leader()
		n := m.node.Load()
		var sequences []*allocator.Sequence
		for i := range 200 {
			sequences = append(sequences, n.Sequence(create(t, n, fmt.Sprint("s", i), nil)))
		}

		before := n.raft.LastIndex()
		resume := m.hang() // All requests arrive during one write.
		var wg sync.WaitGroup
		for i, s := range sequences {
			wg.Go(func() {
				if _, _, err := s.Next(t.Context(), uint64(i+1)); err != nil {
					t.Error(err)
				}
			})
		}

		synctest.Wait()
		resume()
		wg.Wait()

		if entries := n.raft.LastIndex() - before; entries > 20 {
			t.Errorf("%d log entries for 200 sequences", entries)
		}
	})
}

func TestCommitConflict(t *testing.T) {
	n := open(t, Config{Ephemeral: true})
	id := create(t, n, "s", nil)
	db, _ := n.Catalog().DatabaseByOID(engine.PostgresDatabase)
	seq, _ := db.SequenceByOID(id.Sequence)
	read := n.Catalog()

	change := func(name string) error {
		tx := engine.Begin(read, engine.PostgresDatabase, nil)
		renamed := *seq
		renamed.Name = name
		if err := tx.Put(&renamed); err != nil {
			t.Fatal(err)
		}
		_, err := n.Commit(t.Context(), me, tx.Commit())
		return err
	}

	if err := change("one"); err != nil {
		t.Fatal(err)
	}

	if db, _ := n.Catalog().DatabaseByOID(engine.PostgresDatabase); db != nil {
		if _, ok := db.Sequence(engine.PublicNamespace, "one"); !ok {
			t.Error("the sequence is not visible after its commit returned")
		}
	}

	wantCode(t, change("two"), sqlstate.SerializationFailure)
}

func TestOIDsAreNew(t *testing.T) {
	n := open(t, Config{Ephemeral: true})
	seen := map[engine.OID]bool{}
	for i := range 20 {
		oid, err := n.AllocateOID(t.Context())
		if err != nil || seen[oid] || oid < n.Catalog().NextOID() {
			t.Fatalf("OID %d, %v", oid, err)
		}
		seen[oid] = true
		if i%5 == 0 {
			seen[create(t, n, fmt.Sprint("s", i), nil).Sequence] = true
		}
	}
}

// stuck is a log file that hangs on demand.
type stuck struct {
	seams.Log
	mu      sync.Mutex
	entered chan struct{} // Signaled when a write starts.
}

func (s *stuck) StoreLogs(l []*raft.Log) error {
	select {
	case s.entered <- struct{}{}:
	default:
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Log.StoreLogs(l)
}

// TestCommitIsNotCancelled checks that a commit in progress ignores cancellation, as in PostgreSQL.
func TestCommitIsNotCancelled(t *testing.T) {
	s := &stuck{entered: make(chan struct{}, 1)}
	n := open(t, Config{
		DataDir: t.TempDir(),
		wrapLog: func(b seams.Log) seams.Log {
			s.Log = b
			return s
		},
	})

	id := create(t, n, "s", nil)

	s.mu.Lock()
	select {
	case <-s.entered: // Discard the signal from CREATE.
	default:
	}

	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() {
		_, err := setVal(ctx, n, id, sequence.State{LastValue: 100, IsCalled: true})
		done <- err
	}()

	<-s.entered
	cancel()

	select {
	case err := <-done:
		t.Errorf("the call returned %v when canceled during its commit, want it to wait for the outcome", err)
	case <-time.After(50 * time.Millisecond):
	}
	s.mu.Unlock()

	if err := <-done; err != nil {
		t.Error(err)
	}
	if _, err := setVal(ctx, n, id, sequence.State{LastValue: 5}); err == nil {
		t.Error("SetVal with a canceled context succeeded, want an error")
	}
}

// TestNothingHangsAtShutdown checks that all pending requests fail when Raft shuts down.
func TestNothingHangsAtShutdown(t *testing.T) {
	s := &stuck{}
	n := open(t, Config{
		DataDir: t.TempDir(),
		wrapLog: func(b seams.Log) seams.Log {
			s.Log = b
			return s
		},
	})

	id := create(t, n, "s", nil)

	s.mu.Lock()
	done := make(chan error)
	for i := range 20 {
		go func() {
			if i%2 == 0 {
				_, err := setVal(t.Context(), n, id, sequence.State{LastValue: 100})
				done <- err
				return
			}
			_, _, err := n.Sequence(id).Next(t.Context(), uint64(i+1))
			done <- err
		}()
	}

	time.Sleep(20 * time.Millisecond)
	go kill(t, n) // This waits for the disk, but the requests must not.

	for range 20 {
		code := sqlstate.CodeOf(<-done)
		if code != sqlstate.StatementCompletionUnknown && code != sqlstate.CannotConnectNow {
			t.Errorf("SQLSTATE %s", code)
		}
	}
	s.mu.Unlock()
}

func TestOutcomes(t *testing.T) {
	for err, code := range map[error]sqlstate.Code{
		raft.ErrNotLeader: sqlstate.CannotConnectNow, raft.ErrEnqueueTimeout: sqlstate.CannotConnectNow,
		raft.ErrLeadershipTransferInProgress: sqlstate.CannotConnectNow,
		raft.ErrLeadershipLost:               sqlstate.StatementCompletionUnknown,
		raft.ErrRaftShutdown:                 sqlstate.StatementCompletionUnknown,
		errors.New("anything else"):          sqlstate.StatementCompletionUnknown,
	} {
		wantCode(t, outcome(err), code)
	}
}

// ours returns the stacks of the goroutines that run code of raftfsm, raft or bolt, by goroutine ID.
func ours() map[string]string {
	list := map[string]string{}
	buf := make([]byte, 1<<20)
	for g := range strings.SplitSeq(string(buf[:runtime.Stack(buf, true)]), "\n\n") {
		if (strings.Contains(g, "seqd/raftfsm") || strings.Contains(g, "hashicorp/raft") ||
			strings.Contains(g, "bbolt")) &&
			!strings.Contains(g, "testing.tRunner(") {
			id, _, _ := strings.Cut(g, " [")
			list[id] = g
		}
	}

	return list
}

func TestCloseLeaksNothing(t *testing.T) {
	earlier := ours() // Goroutines left by other tests, such as their Raft connections.
	for _, c := range []Config{{Ephemeral: true}, {DataDir: t.TempDir()}} {
		n := open(t, c)
		s := n.Sequence(create(t, n, "s", nil))
		next(t, s)
		closeNode(t, n)
		closeNode(t, n) // Close is idempotent.

		var left map[string]string
		for range 100 {
			left = ours()
			maps.DeleteFunc(left, func(id, _ string) bool { return earlier[id] != "" })
			if len(left) == 0 {
				break
			}
			time.Sleep(10 * time.Millisecond)
		}

		for _, g := range left {
			t.Errorf("leaked goroutine: %s", g)
		}

		if c.DataDir == "" {
			continue
		}

		fds, err := filepath.Glob("/proc/self/fd/*")
		if err != nil {
			t.Fatal(err)
		}

		for _, fd := range fds {
			if to, _ := os.Readlink(fd); strings.HasPrefix(to, c.DataDir) {
				t.Errorf("%s is still open", to)
			}
		}
	}
}

// TestOpenStopsAtDeadline checks that Open returns at its context's deadline if the node cannot become ready.
func TestOpenStopsAtDeadline(t *testing.T) {
	c := Config{DataDir: t.TempDir()}
	closeNode(t, open(t, c))
	f := &faulty{}

	c.wrapLog = func(b seams.Log) seams.Log {
		f.Log = b
		return f
	}

	f.broken(os.ErrDeadlineExceeded)
	c.Fatal = func(error) {} // Ignore the error instead of exiting.
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()

	if n, err := Open(ctx, c); err == nil {
		closeNode(t, n)
		t.Error("Open succeeded although the Raft log cannot be written")
	}

	c.wrapLog = nil
	open(t, c)
}

func BenchmarkCommit(b *testing.B) {
	for _, c := range []Config{{Ephemeral: true}, {DataDir: b.TempDir()}} {
		b.Run(fmt.Sprintf("ephemeral=%v", c.Ephemeral), func(b *testing.B) {
			n := open(b, c)
			id := create(b, n, "s", nil)
			for b.Loop() {
				if _, err := setVal(b.Context(), n, id, sequence.State{LastValue: 1}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkNextOnDisk(b *testing.B) {
	n := open(b, Config{DataDir: b.TempDir(), PrelogMax: DefaultPrelogMax})
	s := n.Sequence(create(b, n, "s", nil))
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, _, err := s.Next(context.Background(), me); err != nil {
				b.Error(err)
			}
		}
	})
}

func BenchmarkOpen(b *testing.B) {
	dir := b.TempDir()
	n := open(b, Config{DataDir: dir})
	id := create(b, n, "s", nil)
	for range 20000 {
		if _, err := setVal(b.Context(), n, id, sequence.State{LastValue: 1}); err != nil {
			b.Fatal(err)
		}
	}

	kill(b, n)
	for b.Loop() {
		kill(b, open(b, Config{DataDir: dir}))
	}
}
