package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"

	"seqd/cmd/e2e/harness/ramdisk"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/node/internal/rafttest"
	"seqd/raftfsm/node/storage"
)

func TestMain(m *testing.M) {
	ramdisk.UseForData()
	m.Run()
}

// me is the ID of the session on whose behalf the tests act.
const me = 1

// createIfFirst creates a cluster for a node that has none, and no other node to join.
func createIfFirst(t testing.TB, c Config) {
	t.Helper()
	if c.Ephemeral || len(c.Join) > 0 || storage.HoldsCluster(c.DataDir) {
		return
	}
	if _, err := Create(t.Context(), c); err != nil {
		t.Fatal(err)
	}
}

// open starts a node, after createIfFirst, and closes it when the test ends.
func open(t testing.TB, c Config) *Node {
	t.Helper()

	createIfFirst(t, c)
	n, err := Open(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closeNode(t, n) })

	return n
}

func closeNode(t testing.TB, n *Node) {
	t.Helper()
	if err := n.Close(context.Background()); err != nil {
		t.Error("close:", err)
	}
}

// kill simulates a crash: it stops the node without releasing its reservations or its lease.
func kill(t testing.TB, n *Node) {
	t.Helper()

	if !n.life.advance(stageLeaving) {
		<-n.life.at(stageClosed)
		return
	}
	defer n.life.advance(stageClosed)

	<-n.leader.loopExited
	if err := errors.Join(n.stopRaft(), n.store.Close()); err != nil {
		t.Error("kill:", err)
	}

	n.becomeFollower()
}

// create commits a new sequence.
func create(t testing.TB, n *Node, name string, change func(*sequence.Params)) engine.SequenceID {
	t.Helper()

	oid, err := n.AllocateOID(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	d, err := engine.CreateOptions(nil)
	if err != nil {
		t.Fatal(err)
	}
	if change != nil {
		change(&d.Params)
		d.State = sequence.State{LastValue: d.Params.Start}
	}

	tx := engine.Begin(n.Catalog(), engine.PostgresDatabase, nil)
	err = tx.CreateSequence(engine.NewSequence{
		OID:         oid,
		Schema:      engine.PublicNamespace,
		Name:        name,
		Owner:       engine.BootstrapSuperuser,
		Persistence: engine.Permanent,
		Definition:  d,
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.Commit(t.Context(), me, tx.Commit()); err != nil {
		t.Fatal(err)
	}

	return engine.SequenceID{Database: engine.PostgresDatabase, Sequence: oid}
}

func next(t testing.TB, s *allocator.Sequence) int64 {
	t.Helper()
	b, _, err := s.Next(t.Context(), me)
	if err != nil {
		t.Fatal(err)
	}
	return b.First
}

// setVal sets the position of a sequence that is not locked, and returns the new epoch.
func setVal(ctx context.Context, n *Node, id engine.SequenceID, to sequence.State) (uint64, error) {
	return n.Sequence(id).TrySetVal(ctx, me, &engine.SetVal{ID: id, State: to}, n.Propose)
}

func state(t testing.TB, s *allocator.Sequence) sequence.State {
	t.Helper()
	p, err := s.Position(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return p.State
}

func wantState(t testing.TB, s *allocator.Sequence, want sequence.State) {
	t.Helper()
	if got := state(t, s); got != want {
		t.Errorf("position %+v, want %+v", got, want)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantError checks that err has the given text.
func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil {
		t.Fatalf("got no error, want one with %q", text)
	}
	if got := fmt.Sprint(err, ". ", sqlstate.From(err).Hint); !strings.Contains(got, text) {
		t.Fatalf("got the error %q, want one with %q", got, text)
	}
}

// content returns a node's entire replicated state, encoded as a snapshot.
func content(t testing.TB, n *Node) []byte {
	t.Helper()
	return rafttest.StateOf(t, n.fsm)
}

// logBuffer collects a node's log output.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (n *logBuffer) Write(b []byte) (int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.buf.Write(b)
}

func (n *logBuffer) String() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.buf.String()
}

func (n *logBuffer) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(n, &slog.HandlerOptions{Level: slog.LevelInfo}))
}

func TestNodeLifecycle(t *testing.T) {
	var log logBuffer
	c := Config{DataDir: t.TempDir(), PrelogMax: DefaultPrelogMax, Logger: log.logger()}
	n := open(t, c)
	id := create(t, n, "s", nil)

	s := n.Sequence(id)
	for want := range int64(3) {
		if got := next(t, s); got != want+1 {
			t.Fatalf("value %d, want %d", got, want+1)
		}
	}

	wantState(t, s, sequence.State{LastValue: 3, LogCount: 30, IsCalled: true})
	if _, pos, _ := n.fsm.Sequence(id); pos.State.LastValue != 33 {
		t.Errorf("reserved up to %d, PostgreSQL logs up to 33", pos.State.LastValue)
	}

	epoch, err := setVal(t.Context(), n, id, sequence.State{LastValue: 100, IsCalled: true})
	if err != nil || epoch != s.Epoch() {
		t.Fatalf("SetVal returned epoch %d, want %d; error %v", epoch, s.Epoch(), err)
	}
	if got := next(t, s); got != 101 {
		t.Fatalf("nextval returned %d after setval to 100, want 101", got)
	}

	closeNode(t, n)

	n = open(t, c) // A clean shutdown skips no values.
	s = n.Sequence(id)
	wantState(t, s, sequence.State{LastValue: 101, LogCount: 32, IsCalled: true})

	if got := next(t, s); got != 102 {
		t.Fatalf("nextval returned %d after a clean shutdown at 101, want 102", got)
	}

	// The restart forces a new reservation.
	wantState(t, s, sequence.State{LastValue: 102, LogCount: 32, IsCalled: true})
	kill(t, n)

	n = open(t, c) // After a crash, the sequence resumes after the reservation.
	s = n.Sequence(id)
	wantState(t, s, sequence.State{LastValue: 134, IsCalled: true})

	if got := next(t, s); got != 135 {
		t.Fatalf("nextval returned %d after a crash with values reserved up to 134, want 135", got)
	}

	closeNode(t, n)
	if text := log.String(); strings.Count(text, "\n") != 2 || strings.Count(text, `msg="previous shutdown was `) != 2 {
		t.Errorf("want only two lines about the previous shutdown in the server log, got:\n%s", log.String())
	}

	_, _, err = s.Next(t.Context(), me)
	if !errors.Is(err, allocator.ErrNotServing) || sqlstate.CodeOf(err) != sqlstate.CannotConnectNow {
		t.Errorf("nextval after Close returned %v, want ErrNotServing", err)
	}
}

func TestDataDirIsCreated(t *testing.T) {
	c := Config{DataDir: filepath.Join(t.TempDir(), "a", "b"), NodeID: "chosen"}
	n := open(t, c)
	id := n.identity
	if id.Node != "chosen" || id.Cluster == "" || n.Status().NodeID != "chosen" {
		t.Errorf("identity %+v", id)
	}

	closeNode(t, n)
	c.NodeID = ""

	n = open(t, c)
	id.Format = n.identity.Format // The first appends have raised it.
	if !reflect.DeepEqual(n.identity, id) {
		t.Errorf("identity %+v became %+v", id, n.identity)
	}
}

func TestSecondNodeIsRejected(t *testing.T) {
	c := Config{DataDir: t.TempDir()}
	n := open(t, c)
	if _, err := Open(t.Context(), c); err == nil || !strings.Contains(err.Error(), "in use by another seqd") {
		t.Errorf("Open returned %v, want an error that the data directory is in use", err)
	}
	create(t, n, "s", nil) // The first node keeps working.
}

// Every committed change adds a log entry and costs one sync.
func TestWritten(t *testing.T) {
	n := open(t, Config{DataDir: t.TempDir()})
	create(t, n, "first", nil) // The tail file exists from here on.
	before := n.Written()
	create(t, n, "a", nil)
	create(t, n, "b", nil)

	w := n.Written()
	if w.Records < before.Records+2 || w.Bytes <= before.Bytes || w.Commits < before.Commits+2 ||
		w.Syncs-before.Syncs != w.Commits-before.Commits {
		t.Errorf("%+v after %+v", w, before)
	}

	memory := open(t, Config{Ephemeral: true})
	create(t, memory, "a", nil)
	if w := memory.Written(); w != (storage.Written{}) {
		t.Errorf("an ephemeral node has written %+v", w)
	}
}
