package storage

import (
	"bytes"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ramdisk"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/node/internal/rafttest"
)

func TestMain(m *testing.M) {
	ramdisk.UseForData()
	m.Run()
}

var sequenceID = engine.SequenceID{Database: engine.PostgresDatabase, Sequence: 20000}

// joined returns the new store of a node whose request to join has succeeded.
func joined(t testing.TB, dir string, c Config) *Store {
	t.Helper()

	v, err := Occupy(dir, nil)
	must.OK(t, err)
	defer v.Close()

	s, rejection, err := v.Join(c, func() error { return nil })
	must.OK(t, errors.Join(rejection, err))
	return s
}

// initialized opens a new data directory, and makes it that of a one-node cluster in term 2.
func initialized(t testing.TB, dir string) (*Store, Log) {
	t.Helper()

	wantEmpty(t, dir)
	s := joined(t, dir, Config{})
	log, err := s.Log()
	must.OK(t, err)
	must.OK(t, log.Stable.SetUint64(keyCurrentTerm, 2))
	must.OK(t, log.Entries.StoreLog(&raft.Log{
		Index: 1,
		Term:  1,
		Type:  raft.LogConfiguration,
		Data:  raft.EncodeConfiguration(alone("a")),
	}))
	must.OK(t, errors.Join(s.Initialize(s.Identity), s.MarkJoined()))

	return s, log
}

// beginSnapshot starts a snapshot of the given entry of term 2.
func beginSnapshot(t testing.TB, store raft.SnapshotStore, index uint64) raft.SnapshotSink {
	t.Helper()
	_, trans := raft.NewInmemTransport("a")
	sink, err := store.Create(raft.SnapshotVersionMax, index, 2, alone("a"), 1, trans)
	must.OK(t, err)
	return sink
}

// usedDataDir creates a data directory that has a snapshot and later log entries, in a bolt file with free pages
// and a multi-level tree. It also returns the state after the last entry.
func usedDataDir(t testing.TB) (dir string, want []byte) {
	t.Helper()

	dir = t.TempDir()
	s, log := initialized(t, dir)
	fsm := raftfsm.New(s.Identity.Cluster)
	for i := uint64(2); i <= 500; i++ {
		e := codec.Entry{Term: 2, Command: &engine.SetVal{ID: sequenceID, State: sequence.State{LastValue: int64(i)}}}
		switch i {
		case 2:
			e = codec.Entry{Term: 2, Format: engine.NewestFormat}
		case 3:
			e.Command = rafttest.CreateSequence(sequenceID, "s")
		}

		l := rafttest.Entry(t, i, e)
		must.OK(t, log.Entries.StoreLog(l))
		fsm.Apply(l)

		if i == 300 {
			sink := beginSnapshot(t, s.Snapshots, i)
			_, err := sink.Write(rafttest.StateOf(t, fsm))
			must.OK(t, errors.Join(err, sink.Close(), log.Entries.DeleteRange(1, 150)))
		}
	}

	if _, at, _ := fsm.Sequence(sequenceID); at.State.LastValue != 500 {
		t.Fatalf("the sequence is at %+v, so not every entry has an effect", at)
	}

	must.OK(t, s.Close())
	return dir, rafttest.StateOf(t, fsm)
}

// start opens a data directory as a node does. It returns the state after Raft has restored the snapshot and all later
// entries have been applied.
func start(t testing.TB, dir string, c Config) (state []byte, err error) {
	t.Helper()

	s, err := Open(dir, c)
	if err != nil {
		return nil, err
	}
	defer func() { must.OK(t, s.Close()) }()

	log, err := s.Log()
	must.OK(t, err)
	config := raft.DefaultConfig()
	fsm := raftfsm.New(s.Identity.Cluster)
	config.LocalID, config.Logger = "a", hclog.NewNullLogger()
	config.HeartbeatTimeout = time.Hour
	config.ElectionTimeout = time.Hour
	_, trans := raft.NewInmemTransport("a")

	r, err := raft.NewRaft(config, fsm, log.Entries, log.Stable, s.Snapshots, trans)
	if err != nil {
		return nil, err
	}

	must.OK(t, r.Shutdown().Error())
	for i := r.AppliedIndex() + 1; i <= r.LastIndex(); i++ {
		var l raft.Log
		must.OK(t, log.Entries.GetLog(i, &l))
		if l.Type == raft.LogCommand {
			fsm.Apply(&l)
		}
	}

	return rafttest.StateOf(t, fsm), fsm.RestoreError()
}

// wantState checks that a node starts with the given state.
func wantState(t testing.TB, dir string, c Config, want []byte) {
	t.Helper()
	if state, err := start(t, dir, c); err != nil || !bytes.Equal(state, want) {
		t.Errorf("the node started with a different state or an error: %v", err)
	}
}

// wantRefusal checks that opening a data directory fails with the given message and leaves it unchanged.
func wantRefusal(t testing.TB, dir string, c Config, message string) {
	t.Helper()

	before := fingerprint(t, dir)
	s, err := Open(dir, c)
	if err == nil {
		must.OK(t, s.Close())
		t.Fatal("Open succeeded, want it to reject the data directory")
	}
	if !strings.Contains(err.Error(), message) {
		t.Errorf("error %q, want %q in it", err, message)
	}
	if fingerprint(t, dir) != before {
		t.Errorf("Open changed the data directory that it rejected: %v", err)
	}
}

// wantEmpty checks that a server would wait in a directory.
func wantEmpty(t testing.TB, dir string) {
	t.Helper()

	s, err := Open(dir, Config{})
	if err == nil {
		must.OK(t, s.Close())
	}
	if !errors.Is(err, ErrEmpty) || HoldsCluster(dir) {
		t.Fatalf("Open returned %v, and HoldsCluster %t; want an empty directory", err, HoldsCluster(dir))
	}
}

// read returns the state of a data directory, as a recovery reads it. A warning counts as an error.
func read(t testing.TB, dir string) (state []byte, err error) {
	t.Helper()

	s, err := OpenStopped(dir)
	if err != nil {
		return nil, err
	}
	defer s.Close()

	if s.Warning != "" {
		return nil, errors.New(s.Warning)
	}

	fsm := raftfsm.New(s.Identity.Cluster)
	_, err = s.Replay(fsm)
	return rafttest.StateOf(t, fsm), err
}

// survey returns the contents of a valid data directory.
func survey(t testing.TB, dir string) *contents {
	t.Helper()
	s, err := OpenStopped(dir)
	must.OK(t, err)
	s.Close()
	return s.found
}

// inLog opens the log file of a data directory and calls change on it.
func inLog(t testing.TB, dir string, change func(s *logStore)) {
	t.Helper()
	file, err := (&Dir{path: dir}).openLogFile()
	must.OK(t, err)
	s := newLogStore(file, func(err error) { t.Error(err) }, func(err error) { t.Error(err) })
	change(s)
	must.OK(t, s.Close())
}

// copyDataDir returns the path of a copy of a data directory that passes for the original, like a snapshot of the disk.
func copyDataDir(t testing.TB, dir string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "copy")
	must.OK(t, errors.Join(os.CopyFS(to, os.DirFS(dir)), os.RemoveAll(filepath.Join(to, originalFile))))
	return to
}

var fingerprintSeed = maphash.MakeSeed()

// fingerprint returns a hash of all file names and contents under dir.
func fingerprint(t testing.TB, dir string) string {
	t.Helper()

	sum := new(maphash.Hash)
	sum.SetSeed(fingerprintSeed)
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			fmt.Fprintln(sum, path)
			return err
		}

		b, err := os.ReadFile(path)
		if filepath.Base(path) != lockFile { // The lock file contains the PID of the last process.
			fmt.Fprintln(sum, path, len(b))
			sum.Write(b)
		}

		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	return fmt.Sprintf("%x", sum.Sum(nil))
}

func put(t testing.TB, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestSecondProcessIsRejected(t *testing.T) {
	dir := t.TempDir()
	s, _ := initialized(t, dir)
	wantRefusal(t, dir, Config{}, fmt.Sprintf("%s is in use by another seqd (process %d)", dir, os.Getpid()))
	must.OK(t, s.Close())
	_, err := start(t, dir, Config{})
	must.OK(t, err)
}

// TestEmptyLogIsValidOnlyWhileJoining checks that a node that has received its cluster's state must still have it.
func TestEmptyLogIsValidOnlyWhileJoining(t *testing.T) {
	dir := t.TempDir()
	s := joined(t, dir, Config{})
	id := Identity{Format: plainVersion, Cluster: "joined", Node: s.Identity.Node}
	must.OK(t, errors.Join(s.log.SetUint64(keyCurrentTerm, 0), s.Initialize(id), s.Close()))

	if _, err := read(t, dir); err == nil || !strings.Contains(err.Error(), "never received any data") {
		t.Errorf("reading for a recovery returned %v, want an error that there is no data", err)
	}

	s, err := Open(dir, Config{})
	must.OK(t, err)
	if !reflect.DeepEqual(s.Identity, id) || !s.Joining || !s.Existed {
		t.Errorf("reopened as %+v", s)
	}

	must.OK(t, errors.Join(s.MarkJoined(), s.Close()))
	wantRefusal(t, dir, Config{}, "the Raft log begins at entry 0")
}

func TestSpool(t *testing.T) {
	dir := t.TempDir()
	onDisk, _ := initialized(t, dir)
	defer onDisk.Close()

	before := fingerprint(t, dir)
	for _, s := range []*Store{InMemory(""), onDisk} {
		in, err := s.Spool(strings.NewReader("a snapshot"))
		must.OK(t, err)
		if fingerprint(t, dir) != before {
			t.Error("the spool file is visible in the data directory")
		}
		if b, err := io.ReadAll(in); err != nil || string(b) != "a snapshot" {
			t.Errorf("read %q, %v", b, err)
		}

		must.OK(t, in.Close())
	}
}
