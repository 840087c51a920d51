package raftfsm

import (
	"bytes"
	"context"
	"go/parser"
	"go/token"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/logtest"
)

// sink is an in-memory raft.SnapshotSink.
type sink struct {
	bytes.Buffer
	cancelled bool
}

func (s *sink) ID() string   { return "test" }
func (s *sink) Close() error { return nil }

func (s *sink) Cancel() error {
	s.cancelled = true
	return nil
}

func capture(t testing.TB, f *FSM) raft.FSMSnapshot {
	t.Helper()
	s, err := f.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func persist(t testing.TB, s raft.FSMSnapshot) []byte {
	t.Helper()

	var out sink
	if err := s.Persist(&out); err != nil {
		t.Fatal(err)
	}

	s.Release()
	return out.Bytes()
}

// randomLog returns a random log as Raft would deliver it. Every tenth entry is logged in a different term than it
// was proposed in, and so must be rejected.
func randomLog(t testing.TB, seed uint64, n int) []*raft.Log {
	t.Helper()

	g := logtest.New(seed)
	var logs []*raft.Log
	for i := range n {
		l := &raft.Log{Index: uint64(2*i + 3), Term: uint64(1 + i/50), Type: raft.LogCommand}
		e := codec.Entry{Term: l.Term, Command: g.Next()}
		switch i % 7 {
		case 1: // Some of these requests are retries of earlier ones.
			e.Request = codec.Request{Gateway: uint64(i % 3), Counter: uint64(1 + i/14), AckBelow: uint64(i / 28)}
		case 3:
			e.Lease = &codec.Lease{
				Holder: strconv.Itoa(i % 2), Term: e.Term, Millis: uint64(i % 4),
				Asked: uint64(i),
			}
		case 5:
			e.Command = nil
			e.Member = &codec.PutMember{
				ID: strconv.Itoa(i % 5), Version: uint64(i),
				Gone: i%4 == 0,
			}
		}

		switch {
		case i == 40, i > 100 && i%50 == 6:
			e = codec.Entry{Term: l.Term, Format: 2}
		case i == 41:
			g.Objects = true
		}

		if i%10 == 9 {
			e.Term++
		}

		data, err := codec.EncodeEntry(e)
		if err != nil {
			t.Fatal(err)
		}

		l.Data = data
		logs = append(logs, l)
	}

	return logs
}

func replay(f *FSM, logs []*raft.Log) {
	for _, l := range logs {
		f.Apply(l)
	}
}

func TestSameLogTwiceGivesEqualBytes(t *testing.T) {
	for seed := range testskip.Seeds(t, testskip.Count(t, 3, 10)) {
		logs := randomLog(t, seed, 300)
		a, b := New("c"), New("c")
		for i, l := range logs {
			if ra, rb := a.Apply(l), b.Apply(l); !reflect.DeepEqual(ra, rb) {
				t.Fatalf("seed %d, entry %d: %+v and %+v", seed, i, ra, rb)
			}
		}

		if !bytes.Equal(persist(t, capture(t, a)), persist(t, capture(t, b))) {
			t.Fatalf("seed %d: equal logs produced different snapshots", seed)
		}
	}
}

func TestSnapshotAndTailGiveEqualBytes(t *testing.T) {
	logs := randomLog(t, 42, 150)
	whole := New("c")
	snapshots := []raft.FSMSnapshot{capture(t, whole)}
	for _, l := range logs {
		whole.Apply(l)
		snapshots = append(snapshots, capture(t, whole)) // persisted later, and must not include later entries
	}

	want := persist(t, capture(t, whole))
	for i, s := range snapshots {
		f := New("c")
		if err := f.Restore(io.NopCloser(bytes.NewReader(persist(t, s)))); err != nil {
			t.Fatal(err)
		}
		replay(f, logs[i:])
		if !bytes.Equal(persist(t, capture(t, f)), want) {
			t.Fatalf("the snapshot after %d entries and the rest of the log produce a different state", i)
		}
	}
}

// TestPersistDuringApply runs Persist, readers and Apply concurrently, for the race detector.
func TestPersistDuringApply(t *testing.T) {
	logs := randomLog(t, 7, 400)
	f := New("c")
	replay(f, logs[:200])
	s := capture(t, f)
	var wg sync.WaitGroup
	wg.Go(func() { persist(t, s) })

	wg.Go(func() {
		for seq := range f.Catalog().Databases {
			for x := range seq.Sequences {
				f.Sequence(engine.SequenceID{Database: seq.OID, Sequence: x.OID})
			}
		}
	})

	replay(f, logs[200:])
	wg.Wait()
}

// recorder is an Observer that checks that the state is published before the Observer is notified.
type recorder struct {
	t        *testing.T
	f        *FSM
	indexes  []uint64
	term     uint64    // Term of the last command.
	leased   [2]uint64 // Index and term of the last leader lease.
	restored int
}

func (r *recorder) Applied(index, term uint64, c engine.Command, _ engine.Result) {
	r.indexes = append(r.indexes, index)
	r.term = term
	commit, ok := c.(*engine.Commit)
	if !ok {
		return
	}

	if put, ok := commit.Writes[0].(*engine.PutSequence); ok && put.Sequence.Name == "new" {
		db, _ := r.f.Catalog().DatabaseByOID(commit.Database)
		if _, ok := db.SequenceByOID(put.Sequence.OID); !ok {
			r.t.Error("the observer was notified of a commit that readers cannot see yet")
		}
	}

	if r.f.Applied() >= index {
		r.t.Error("the entry counted as applied before the observer was notified")
	}
}

func (r *recorder) Leased(index, term uint64, _ codec.Lease) { r.leased = [2]uint64{index, term} }

func (r *recorder) Restored() { r.restored++ }

func putNew(t *testing.T, term uint64) []byte {
	t.Helper()

	d, err := engine.CreateOptions(nil)
	if err != nil {
		t.Fatal(err)
	}

	b, err := codec.EncodeEntry(codec.Entry{
		Term: term,
		Command: &engine.Commit{
			Database: engine.PostgresDatabase,
			Writes: []engine.Write{&engine.PutSequence{
				Sequence: engine.Sequence{
					OID:         16384,
					Schema:      engine.PublicNamespace,
					Name:        "new",
					Persistence: engine.Permanent,
					Params:      d.Params,
				},
				Position: &sequence.State{LastValue: 1},
			}},
		},
	})
	if err != nil {
		t.Fatal(err)
	}

	return b
}

func TestEntryFromAnotherTerm(t *testing.T) {
	f := New("c")
	r := &recorder{t: t, f: f}
	f.Observe(r)

	got := f.Apply(&raft.Log{Index: 5, Term: 3, Data: putNew(t, 2)}).(Response)
	if !got.Discarded || len(got.Result.Effects) != 0 || f.Catalog().NextOID() != engine.FirstNormalObjectID ||
		len(r.indexes) != 0 {
		t.Errorf("an entry from another term returned %+v, want it discarded with no effect", got)
	}
	if f.Applied() != 5 {
		t.Error("the applied index did not advance past the discarded entry")
	}

	got = f.Apply(&raft.Log{Index: 6, Term: 3, Data: putNew(t, 3)}).(Response)
	if got.Discarded || got.Index != 6 || len(got.Result.Effects) != 1 || len(r.indexes) != 1 {
		t.Errorf("an entry from the current term returned %+v, want it executed", got)
	}
	if _, pos, ok := f.Sequence(engine.SequenceID{Database: 5, Sequence: 16384}); !ok || pos.Serial != 6 {
		t.Errorf("position %+v", pos)
	}
}

func TestObserverGetsIndexAndTerm(t *testing.T) {
	f := New("c")
	r := &recorder{t: t, f: f}
	f.Observe(r)

	data, err := codec.EncodeEntry(codec.Entry{
		Term:    3,
		Command: &engine.Recheck{},
		Lease:   &codec.Lease{Holder: "a", Term: 3},
	})
	if err != nil {
		t.Fatal(err)
	}

	f.Apply(&raft.Log{Index: 6, Term: 3, Data: data})
	if !reflect.DeepEqual(r.indexes, []uint64{6}) || r.term != 3 || r.leased != [2]uint64{6, 3} {
		t.Errorf("entry 6 of term 3 was reported as command %v of term %d, and as lease %v",
			r.indexes, r.term, r.leased)
	}
}

func TestUnreadableEntryStops(t *testing.T) {
	defer func() {
		if p := recover(); p == nil || !strings.Contains(p.(string), "log entry 9 cannot be applied") {
			t.Errorf("panic %v", p)
		}
	}()
	New("c").Apply(&raft.Log{Index: 9, Term: 1, Data: []byte("rubbish")})
}

func TestRestoreRejects(t *testing.T) {
	f := New("mine")
	f.Apply(&raft.Log{Index: 6, Term: 3, Data: putNew(t, 3)})
	before := persist(t, capture(t, f))
	good := New("mine")
	r := &recorder{t: t, f: good}
	good.Observe(r)

	if err := good.Restore(io.NopCloser(bytes.NewReader(before))); err != nil ||
		r.restored != 1 || good.Applied() != 6 {
		t.Errorf("restore: %v", err)
	}

	foreign := New("other")
	err := foreign.Restore(io.NopCloser(bytes.NewReader(before)))
	if err == nil || !strings.Contains(err.Error(), "belongs to cluster mine, not other") ||
		foreign.RestoreError() == nil {
		t.Errorf("Restore of another cluster's snapshot returned %v, want an error that names both clusters", err)
	}
	if err := f.Restore(io.NopCloser(strings.NewReader("rubbish"))); err == nil {
		t.Error("Restore of invalid data succeeded, want an error")
	}
	if !bytes.Equal(persist(t, capture(t, f)), before) {
		t.Error("a failed restore changed the state")
	}
}

func TestWaitApplied(t *testing.T) {
	f := New("c")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	var wg sync.WaitGroup
	for i := range uint64(50) {
		wg.Go(func() {
			if err := f.WaitApplied(ctx, 10*i); err != nil || f.Applied() < 10*i {
				t.Errorf("waited for %d, applied %d: %v", 10*i, f.Applied(), err)
			}
		})
	}

	for i := range uint64(500) {
		f.StoreConfiguration(i, raft.Configuration{})
	}

	wg.Wait()
	gone, stop := context.WithCancel(t.Context())
	stop()

	if err := f.WaitApplied(gone, 1000); err != context.Canceled {
		t.Errorf("a canceled WaitApplied returned %v, want context.Canceled", err)
	}
}

// TestDeterministicImports verifies that the code run by Apply imports no package that provides a clock, randomness
// or I/O.
func TestDeterministicImports(t *testing.T) {
	banned := map[string]bool{}
	for path := range strings.FieldsSeq(`time math/rand math/rand/v2 crypto/rand hash/maphash os os/exec net net/http
		log log/slog syscall runtime unsafe golang.org/x/sys/unix`) {
		banned[path] = true
	}

	for _, dir := range []string{"../engine", "../engine/counters", "../engine/sequence", ".", "codec"} {
		files, err := filepath.Glob(filepath.Join(dir, "*.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("no files in %s: %v", dir, err)
		}

		for _, name := range files {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}

			source, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}

			file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.ImportsOnly)
			if err != nil {
				t.Fatal(err)
			}

			for _, spec := range file.Imports {
				if path, _ := strconv.Unquote(spec.Path.Value); banned[path] {
					t.Errorf("%s imports %s", name, path)
				}
			}
		}
	}
}

func BenchmarkSnapshot(b *testing.B) {
	f := New("c")
	replay(f, randomLog(b, 1, 2000))
	for b.Loop() {
		capture(b, f)
	}
}
