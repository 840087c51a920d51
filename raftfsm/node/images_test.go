package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm"
	"seqd/raftfsm/internal/seams"
	"seqd/raftfsm/node/internal/rafttest"
	"seqd/raftfsm/node/storage"
)

// imagingStore is a log file that calls a hook after every write to copy the data directory. Each copy is a crash
// image: the files that a crash at that instant would leave. Snapshots are written and deleted concurrently.
type imagingStore struct {
	seams.Log
	mu   sync.Mutex // Blocks writes while a copy is made.
	shot func()
}

func (c *imagingStore) after(write func() error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := write()
	c.shot()
	return err
}

func (c *imagingStore) StoreLogs(l []*raft.Log) error {
	return c.after(func() error { return c.Log.StoreLogs(l) })
}

func (c *imagingStore) DeleteRange(first, last uint64) error {
	return c.after(func() error { return c.Log.DeleteRange(first, last) })
}

func (c *imagingStore) Set(k, v []byte) error {
	return c.after(func() error { return c.Log.Set(k, v) })
}

// crashImages holds the crash images of all nodes, and the log entries that the cluster committed.
type crashImages struct {
	t       *testing.T
	dir     string
	seed    string // A copy of the first node's data directory before it started.
	mu      sync.Mutex
	applied map[uint64]*raft.Log
	images  []string
	every   int // Number of writes between two images.
	writes  int
}

func (a *crashImages) applying(l *raft.Log) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if known := a.applied[l.Index]; known != nil && (known.Term != l.Term || !bytes.Equal(known.Data, l.Data)) {
		a.t.Errorf("entry %d was applied as %d/%x, and as %d/%x", l.Index, known.Term, known.Data, l.Term, l.Data)
	}
	a.applied[l.Index] = l
}

// capture copies a data directory. Files that are deleted during the copy are missing from it, as after a crash in
// the middle of a deletion.
func (a *crashImages) capture(node, source string) {
	a.mu.Lock()
	a.writes++
	n := a.writes
	a.mu.Unlock()

	if n%a.every != 0 {
		return
	}

	to := filepath.Join(a.dir, fmt.Sprintf("%s-%d", node, n))
	err := filepath.WalkDir(source, func(path string, e fs.DirEntry, err error) error {
		name, _ := filepath.Rel(source, path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			return err
		case name == "original": // An image is no copy.
			return nil
		case e.IsDir():
			return os.MkdirAll(filepath.Join(to, name), 0o700)
		}

		b, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}

		return errors.Join(err, os.WriteFile(filepath.Join(to, name), b, 0o600))
	})
	if err != nil {
		a.t.Error(err)
	}

	if _, err := os.Stat(filepath.Join(to, "identity.json")); err != nil {
		_ = os.RemoveAll(to) // The directory is not initialized yet.
		return
	}

	a.mu.Lock()
	a.images = append(a.images, to)
	a.mu.Unlock()
}

// attach installs an imagingStore in a node that has not been started yet.
func (a *crashImages) attach(m *testNode) *testNode {
	m.config.Seams.Applying = a.applying
	m.config.wrapLog = func(b seams.Log) seams.Log {
		return slowLog{&imagingStore{Log: b, shot: func() { a.capture(m.name, m.config.DataDir) }}, &m.disk}
	}
	return m
}

// states replays the committed entries and returns the state after each, by index and term.
func (a *crashImages) states() map[[2]uint64][]byte {
	s, err := storage.OpenStopped(a.seed)
	must(a.t, err)
	defer s.Close()

	f := raftfsm.New(s.Identity.Cluster)
	_, err = s.Replay(f)
	must(a.t, err)

	states := map[[2]uint64][]byte{}
	for index, left := uint64(1), len(a.applied); left > 0; index++ {
		if l := a.applied[index]; l != nil {
			left--
			f.Apply(l)
			states[[2]uint64{l.Index, l.Term}] = rafttest.StateOf(a.t, f)
		}
	}

	return states
}

// interruptSnapshots simulates a crash during snapshot maintenance. If there are at least two snapshots, it
// partially deletes the oldest and leaves an unfinished new one.
func interruptSnapshots(t *testing.T, dir string, rng *rand.Rand) {
	t.Helper()

	// The pattern is valid, and omits unfinished snapshots.
	paths, _ := filepath.Glob(filepath.Join(dir, "snapshots", "*[0-9]"))
	if len(paths) < 2 {
		return
	}

	position := func(path string) []int { // A snapshot is named after its term, its index and its time.
		p := make([]int, 3)
		_, err := fmt.Sscanf(filepath.Base(path), "%d-%d-%d", &p[0], &p[1], &p[2])
		must(t, err)
		return p
	}

	oldest := slices.MinFunc(paths, func(a, b string) int { return slices.Compare(position(a), position(b)) })
	for _, file := range []string{"state.bin", "meta.json", "label.crc32c"} {
		if rng.IntN(2) == 0 {
			_ = os.Remove(filepath.Join(oldest, file))
		}
	}

	if err := os.MkdirAll(filepath.Join(dir, "snapshots", "99-9999-1.tmp"), 0o700); err != nil {
		t.Fatal(err)
	}
}

// read returns the state of a data directory, as a recovery would read it.
func read(t *testing.T, dir string) (state []byte, last [2]uint64, err error) {
	t.Helper()

	s, err := storage.OpenStopped(dir)
	if err != nil {
		return nil, last, err
	}
	defer s.Close()

	if s.Warning != "" {
		t.Error(s.Warning)
	}

	fsm := raftfsm.New(s.Identity.Cluster)
	_, err = s.Replay(fsm)
	h, _, _ := fsm.State()
	return rafttest.StateOf(t, fsm), [2]uint64{h.Index, h.Term}, err
}

// TestEveryImageOpens runs a cluster with short logs through the events that leave unusual states on disk. Every
// crash image must open with the correct state.
func TestEveryImageOpens(t *testing.T) {
	testskip.Sequential(t)
	t.Parallel()

	timing := fastTiming
	timing.Election = time.Second // A busy machine must still be able to elect a leader.

	// Keep as many entries as a partitioned leader can have appended on its own.
	x := newTestCluster(t, Config{
		Timing:            timing,
		TrailingLogs:      12,
		SnapshotThreshold: 8,
		SnapshotInterval:  5 * time.Millisecond,
	})
	a := &crashImages{t: t, dir: t.TempDir(), applied: map[uint64]*raft.Log{}, every: testskip.Size(t, 6, 3)}
	first := a.attach(x.add())
	first.init()
	a.seed = first.snapshotDisk()
	first.start()
	id := create(t, first.node.Load(), "s", nil) // No election can interrupt the only voter.

	for range 2 {
		m := a.attach(x.add())
		m.config.Join = []string{x.nodes[0].addr}
		m.start()
	}

	x.voters(3)
	var value atomic.Int64

	work := func(steps int, but ...*testNode) {
		for done := 0; done < steps; {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			_, err := setVal(ctx, x.leader(but...).node.Load(), id,
				sequence.State{LastValue: value.Add(1), IsCalled: true})
			cancel()
			if err == nil {
				done++
			}
		}
	}

	for round := range testskip.Size(t, 1, 3) {
		late := x.nodes[round%3]
		late.stop(round%2 == 0)
		work(40)
		late.start()
		x.cutOff(id, 3, func(old *testNode) { work(40, old) })
		work(10)
	}

	m := a.attach(x.add())
	m.config.Join = []string{x.nodes[0].addr}
	m.start()
	work(10)
	eventually(t, "the same state", func() bool { return m.node.Load().Applied() == x.leader().node.Load().Applied() })

	for _, m := range x.nodes {
		m.stop(true)
	}

	a.check()
}

// cutOff partitions the leader and makes it append entries that are never committed, while the other nodes continue
// without it.
func (x *testCluster) cutOff(id engine.SequenceID, entries int, goOn func(old *testNode)) {
	x.t.Helper()
	old := x.leader()
	for _, m := range x.nodes {
		x.cuts.Store(old.name+">"+m.name, true)
		x.cuts.Store(m.name+">"+old.name, true)
	}

	var wg sync.WaitGroup
	for i := range int64(entries) {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(x.t.Context(), time.Second)
			defer cancel()
			_, _ = setVal(ctx, old.node.Load(), id, sequence.State{LastValue: 1_000_000 + i})
		})
	}

	wg.Wait()
	goOn(old)
	x.cuts.Clear()

	eventually(x.t, "the same state", func() bool {
		return old.node.Load().Applied() >= x.leader().node.Load().Applied()
	})
}

// check opens every image and verifies its state.
func (a *crashImages) check() {
	t := a.t
	states := a.states()
	rng := rand.New(rand.NewPCG(1, 2))
	compared := 0
	for i, dir := range a.images {
		interruptSnapshots(t, dir, rng)
		state, last, err := read(t, dir)
		if err != nil {
			if !strings.Contains(err.Error(), "never received any data") {
				t.Errorf("%s: %v", filepath.Base(dir), err)
			}
			continue
		}

		if want, ok := states[last]; ok {
			compared++
			if !bytes.Equal(state, want) {
				t.Errorf("%s: the state after entry %d differs from the expected state", filepath.Base(dir), last[0])
			}
		}

		if i%4 != 0 {
			continue
		}

		// Without a cluster port, a member of a multi-node cluster fails only after Raft has started.
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		n, err := Open(ctx, Config{DataDir: dir})
		cancel()

		if err == nil {
			kill(t, n)
		} else if !strings.Contains(err.Error(), "needs a cluster port") {
			t.Errorf("%s: %v", filepath.Base(dir), err)
		}

		again, behind, err := read(t, dir)
		if err != nil || (behind == last && !bytes.Equal(again, state)) || behind[0] < last[0] {
			t.Errorf("%s: starting the node changed the state or lost entries: last entry %d before, %d after (%v)",
				filepath.Base(dir), last[0], behind[0], err)
		}
	}

	t.Logf("%d images, %d compared", len(a.images), compared)
	if compared < len(a.images)/2 || len(a.images) < 50 {
		t.Errorf("only %d of %d images could be compared", compared, len(a.images))
	}
}
