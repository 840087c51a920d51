package node

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/peer"
	"seqd/raftfsm/usage"
)

// survivor creates the data directory of a crashed node with one sequence. It also returns the sequence and its
// last allocated value.
func survivor(t *testing.T, c Config) (path string, id engine.SequenceID, last int64) {
	t.Helper()
	c.DataDir, c.NodeID = filepath.Join(t.TempDir(), "data"), "a"
	n := open(t, c)
	id = create(t, n, "s", nil)
	for i := range 50 {
		if last = next(t, n.Sequence(id)); i == 20 && c.SnapshotThreshold != 0 {
			if err := n.snapshot(); err != nil {
				t.Fatal(err)
			}
		}
	}
	kill(t, n)
	return c.DataDir, id, last
}

func openAt(t *testing.T, path string) *Node {
	t.Helper()
	return open(t, Config{DataDir: path})
}

func TestRecover(t *testing.T) {
	for name, c := range map[string]Config{
		"log": {}, "snapshot": {SnapshotThreshold: 8, SnapshotInterval: 5 * time.Millisecond, TrailingLogs: 1},
	} {
		t.Run(name, func(t *testing.T) {
			path, id, last := survivor(t, c)
			s, err := OpenSurvivor(path)
			if err != nil {
				t.Fatal(err)
			}
			if s.Node != "a" || s.Sequences != 1 || s.Index < 5 || len(s.Members) != 1 {
				t.Errorf("%+v", s)
			}
			steps := uint64(1000)
			if p := s.Preview(&steps); p.Skipped.Least != 1000 || p.Skipped.Most != 1000 {
				t.Errorf("%+v", p)
			}
			f, err := s.Recover(&steps)
			s.Close()
			if err != nil {
				t.Fatal(err)
			}
			if f.Cluster == s.Cluster || f.Node != "a" {
				t.Errorf("%+v", f)
			}
			n := openAt(t, path)
			if v := next(t, n.Sequence(id)); v <= last+1000 {
				t.Errorf("nextval returned %d after %d, want a skip of at least 1000", v, last)
			}
			if n.Status().ClusterID != f.Cluster {
				t.Error("the node belongs to the old cluster")
			}
			closeNode(t, n)
			// The old files that were moved aside still form a valid data directory.
			again := openAt(t, filepath.Join(path, beforeRecovery(f.Cluster)))
			if v := next(t, again.Sequence(id)); v <= last || v > last+1000 {
				t.Errorf("nextval on the data from before the recovery returned %d, want a value without the skip", v)
			}
		})
	}
}

// TestInterruptedRecovery fails a recovery at each of its renames. Afterward, either the old data directory is
// unchanged, or the node refuses to start and another recovery completes the first.
func TestInterruptedRecovery(t *testing.T) {
	defer func() { rename = os.Rename }()
	steps := uint64(1000)
	for at := 0; ; at++ {
		path, id, last := survivor(t, Config{})
		s, err := OpenSurvivor(path)
		if err != nil {
			t.Fatal(err)
		}
		n := 0
		rename = func(from, to string) error {
			if n++; n > at {
				return errors.New("broken off")
			}
			return os.Rename(from, to)
		}
		_, err = s.Recover(&steps)
		s.Close()
		rename = os.Rename
		if err == nil {
			if at < 7 {
				t.Errorf("the recovery made only %d renames, want at least 7", at)
			}
			return
		}
		if n, err := Open(t.Context(), Config{DataDir: path}); err == nil {
			// The recovery had not started, so all the old files are still in place.
			if v := next(t, n.Sequence(id)); v <= last || v > last+1000 || at > 0 {
				t.Errorf("recovery interrupted at rename %d: the data directory opened and nextval returned %d", at, v)
			}
			closeNode(t, n)
		} else if !strings.Contains(err.Error(), "run `seqd cluster recover` again") {
			t.Errorf("recovery interrupted at rename %d: got %v, want advice to run it again", at, err)
		}
		s, err = OpenSurvivor(path)
		if err != nil {
			t.Fatalf("recovery interrupted at rename %d: %v", at, err)
		}
		if _, err := s.Recover(&steps); err != nil {
			t.Fatal(err)
		}
		s.Close()
		node := openAt(t, path)
		if v := next(t, node.Sequence(id)); v <= last+1000 {
			t.Errorf("recovery interrupted at rename %d: nextval returned %d after %d, want a skip of at least 1000", at, v, last)
		}
		closeNode(t, node)
	}
}

func TestNothingToRecover(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	if _, err := OpenSurvivor(missing); err == nil {
		t.Error("OpenSurvivor of a missing directory succeeded, want an error")
	}
	if _, err := os.Stat(missing); err == nil {
		t.Error("OpenSurvivor created the missing directory")
	}
	path, _, _ := survivor(t, Config{})
	n := openAt(t, path)
	if _, err := OpenSurvivor(path); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("OpenSurvivor of a running node's directory returned %v, want an error that it is in use", err)
	}
	closeNode(t, n)
	if err := os.Truncate(filepath.Join(path, logFile), 5000); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenSurvivor(path); err == nil {
		t.Error("OpenSurvivor of a damaged directory succeeded, want an error")
	}
}

// backupOf fetches a backup in the same way as seqd backup.
func backupOf(t *testing.T, n *Node) []byte {
	t.Helper()
	var b bytes.Buffer
	for token := uint64(0); ; {
		part, err := n.Admin().Backup(t.Context(), peer.BackupRequest{Token: token})
		if err != nil {
			t.Fatal(err)
		}
		b.Write(part.Data)
		if token = part.Token; token == 0 {
			return b.Bytes()
		}
	}
}

// TestBackupOfALargeCatalog covers a backup of several parts. TestRestore covers a single part.
func TestBackupOfALargeCatalog(t *testing.T) {
	testskip.Slow(t, testskip.MoreCases)
	t.Parallel()
	n := open(t, Config{Ephemeral: true})
	for i := range 40 {
		tx := engine.Begin(n.Catalog(), engine.PostgresDatabase, nil)
		for j := range 1000 {
			oid, err := n.AllocateOID(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			d, _ := engine.CreateOptions(nil)
			err = tx.CreateSequence(engine.NewSequence{OID: oid, Schema: engine.PublicNamespace, Name: fmt.Sprintf("sequence %d %d", i, j),
				Owner: engine.BootstrapSuperuser, Persistence: engine.Permanent, Definition: d})
			if err != nil {
				t.Fatal(err)
			}
		}
		if _, err := n.Commit(t.Context(), me, tx.Commit()); err != nil {
			t.Fatal(err)
		}
	}
	b := backupOf(t, n)
	_, _, store, _, err := codec.ReadBackup(bytes.NewReader(b))
	if err != nil || len(b) < 2*backupPart {
		t.Fatalf("%d bytes, %v", len(b), err)
	}
	if count, _, _ := AtLimit(store); count != 40_000 {
		t.Errorf("%d sequences", count)
	}
	if _, err := n.Admin().Backup(t.Context(), peer.BackupRequest{Token: 12345}); err == nil {
		t.Error("Backup with an unknown token succeeded, want an error")
	}
	for range backupsMax {
		if _, err := n.Admin().Backup(t.Context(), peer.BackupRequest{}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := n.Admin().Backup(t.Context(), peer.BackupRequest{}); err == nil {
		t.Error("Backup succeeded beyond the limit on concurrent backups, want an error")
	}
}

func TestRestore(t *testing.T) {
	n := open(t, Config{Ephemeral: true})
	id, unused := create(t, n, "s", nil), create(t, n, "unused", nil)
	var last int64
	for range 100 {
		last = next(t, n.Sequence(id))
	}
	info := codec.BackupInfo{Created: uint64(time.Now().Unix())}
	read := func() (codec.Header, *engine.Store, *codec.Cluster) {
		_, h, s, c, err := codec.ReadBackup(bytes.NewReader(backupOf(t, n)))
		if err != nil {
			t.Fatal(err)
		}
		return h, s, c
	}
	path := filepath.Join(t.TempDir(), "new", "data")
	steps := uint64(0)
	h, s, c := read()
	f, err := Restore(path, "b", info, h, s, c, &steps)
	if err != nil || f.Skipped.Sequences != 2 || f.Node != "b" || f.Cluster == h.Cluster {
		t.Fatalf("%+v, %v", f, err)
	}
	// Values returned before the backup are never repeated, regardless of the skip distance.
	m := openAt(t, path)
	if v := next(t, m.Sequence(id)); v <= last {
		t.Errorf("nextval returned %d, want more than %d", v, last)
	}
	if v := next(t, m.Sequence(unused)); v != 1 {
		t.Errorf("the first value of an unused sequence is %d, want 1", v)
	}
	closeNode(t, m)
	h, s, c = read()
	if _, err := Restore(path, "", info, h, s, c, nil); err == nil || !strings.Contains(err.Error(), "not empty") {
		t.Errorf("Restore into an existing data directory returned %v, want an error that it is not empty", err)
	}
	foreign := t.TempDir()
	if err := os.WriteFile(filepath.Join(foreign, "thesis.txt"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	h, s, c = read()
	if _, err := Restore(foreign, "", info, h, s, c, nil); err == nil {
		t.Error("Restore into a directory with unrelated files succeeded, want an error")
	}
	h, s, c = read()
	path = t.TempDir() // An existing but empty directory.
	if f, err = Restore(path, "", info, h, s, c, nil); err != nil || f.Skipped.Least < 4096 {
		t.Fatalf("%+v, %v", f, err)
	}
	if v := next(t, openAt(t, path).Sequence(id)); v <= last+int64(f.Skipped.Least) {
		t.Errorf("value %d after %d with %d skipped", v, last, f.Skipped.Least)
	}
}

// TestBackupOfAFollower checks that a backup from any node contains every change acknowledged before it started.
func TestBackupOfAFollower(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(3)
		leader := x.leader()
		for i := range testskip.Size(t, 5, 20) {
			create(t, leader.node.Load(), fmt.Sprint("s", i), nil)
			for _, m := range x.nodes {
				_, _, store, _, err := codec.ReadBackup(bytes.NewReader(backupOf(t, m.node.Load())))
				if err != nil {
					t.Fatal(err)
				}
				if count, _, _ := AtLimit(store); count != i+1 {
					t.Errorf("%s: %d sequences after %d were created", m.name, count, i+1)
				}
			}
		}
	})
}

// TestOpenSurvivorErrors checks that an unreadable directory, such as another user's, is not reported as not
// being a seqd data directory.
func TestOpenSurvivorErrors(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	if _, err := OpenSurvivor(dir); err == nil || !strings.Contains(err.Error(), "is not a seqd data directory") {
		t.Error("OpenSurvivor of a missing directory: want \"is not a seqd data directory\", got", err)
	}
	if err := os.Symlink(dir, dir); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenSurvivor(dir); err == nil || strings.Contains(err.Error(), "is not a seqd data directory") {
		t.Error("OpenSurvivor of a symlink loop: want the file system's error, got", err)
	}
}

// TestRatesReachRestoreAndRecovery checks that allocation rates are available to a restore, through the backup, and
// to a recovery, through the data directory.
func TestRatesReachRestoreAndRecovery(t *testing.T) {
	const drawn = 1_000_000_000
	path, statistics := t.TempDir(), usage.New()
	statistics.Open(filepath.Join(path, usage.FileName))
	begun := time.Now()
	n := open(t, Config{DataDir: path, Usage: statistics})
	busy, small := create(t, n, "busy", nil), create(t, n, "small", smallint)
	next(t, n.Sequence(small))
	next(t, n.Sequence(busy))
	statistics.Count(func() []allocator.Use { return []allocator.Use{{ID: busy, Allocated: drawn}} })
	info, h, store, c, err := codec.ReadBackup(bytes.NewReader(backupOf(t, n)))
	if err != nil || len(info.Rates) != 2 {
		t.Fatalf("%+v, %v", info, err)
	}
	closeNode(t, n)
	if err := statistics.Close(); err != nil {
		t.Fatal(err)
	}
	restored, err := Restore(t.TempDir(), "", info, h, store, c, nil)
	if err != nil {
		t.Fatal(err)
	}
	s, err := OpenSurvivor(path)
	if err != nil {
		t.Fatal(err)
	}
	if s.Written.Before(begun.Truncate(time.Second)) || s.Written.After(time.Now()) {
		t.Errorf("the log was written at %v, by a node that started at %v", s.Written, begun)
	}
	recovered, err := s.Recover(nil)
	s.Close()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range []Founded{restored, recovered} {
		m := openAt(t, f.DataDir)
		if b, s := next(t, m.Sequence(busy)), next(t, m.Sequence(small)); b < drawn || s <= 4096 {
			t.Errorf("the next values are %d and %d after:\n%s", b, s, f.Skipped)
		}
	}
}
