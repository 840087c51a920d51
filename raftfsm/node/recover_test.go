package node

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/node/recovery"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
	"seqd/raftfsm/skip"
	"seqd/raftfsm/usage"
)

// survivor creates the data directory of a crashed node with one sequence. It also returns the sequence and its
// last allocated value.
func survivor(t *testing.T, c Config) (path string, id engine.SequenceID, last int64) {
	t.Helper()

	c.DataDir = filepath.Join(t.TempDir(), "data")
	c.NodeID = "a"
	n := open(t, c)
	id = create(t, n, "s", nil)
	for i := range 50 {
		last = next(t, n.Sequence(id))
		if i == 20 && c.SnapshotThreshold != 0 {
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
			s, err := recovery.OpenSurvivor(path)
			if err != nil {
				t.Fatal(err)
			}
			if s.Node != "a" || s.Sequences != 1 || s.Index < 5 || len(s.Members) != 1 {
				t.Errorf("%+v", s)
			}

			steps := uint64(1000)
			if p := s.Preview(recovery.Options{Skip: &steps}); p.Skipped.Least != 1000 || p.Skipped.Most != 1000 {
				t.Errorf("%+v", p)
			}

			f, err := s.Recover(recovery.Options{Skip: &steps})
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

			// The old files that were moved aside can be recovered again, but start only on the operator's word.
			old := filepath.Join(path, "before-"+f.Cluster)
			_, err = storage.Open(old, storage.Config{})
			wantError(t, err, "run: rm "+old+"/superseded")
			s, err = recovery.OpenSurvivor(old)
			must(t, err)
			s.Close()

			must(t, os.Remove(filepath.Join(old, "superseded")))
			again := openAt(t, old)
			if v := next(t, again.Sequence(id)); v <= last || v > last+1000 {
				t.Errorf("nextval on the data from before the recovery returned %d, want a value without the skip", v)
			}
		})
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
		token = part.Token
		if token == 0 {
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
			err = tx.CreateSequence(engine.NewSequence{
				OID:         oid,
				Schema:      engine.PublicNamespace,
				Name:        fmt.Sprintf("sequence %d %d", i, j),
				Owner:       engine.BootstrapSuperuser,
				Persistence: engine.Permanent,
				Definition:  d,
			})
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
	if err != nil || len(b) < 2<<20 {
		t.Fatalf("%d bytes, %v", len(b), err)
	}
	if count, _, _ := skip.AtLimit(store); count != 40_000 {
		t.Errorf("%d sequences", count)
	}
	if _, err := n.Admin().Backup(t.Context(), peer.BackupRequest{Token: 12345}); err == nil {
		t.Error("Backup with an unknown token succeeded, want an error")
	}
	if _, err := n.Admin().Backup(t.Context(), peer.BackupRequest{}); err != nil { // Close must end this backup.
		t.Fatal(err)
	}
}

func TestRestore(t *testing.T) {
	n := open(t, Config{Ephemeral: true})
	id := create(t, n, "s", nil)
	unused := create(t, n, "unused", nil)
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

	f, err := recovery.Restore(path, "b", info, h, s, c, recovery.Options{Skip: &steps})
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
	path = t.TempDir() // An existing but empty directory.

	f, err = recovery.Restore(path, "", info, h, s, c, recovery.Options{})
	if err != nil || f.Skipped.Least < 4096 {
		t.Fatalf("%+v, %v", f, err)
	}
	if v := next(t, openAt(t, path).Sequence(id)); v <= last+int64(f.Skipped.Least) {
		t.Errorf("value %d after %d with %d skipped", v, last, f.Skipped.Least)
	}
}

// Release 1.x could restore without a hold. Such a directory gets one at its first start, and only then.
func TestRestoredWithoutHold(t *testing.T) {
	path := t.TempDir()
	must(t, storage.Create(path, "", func(id storage.Identity) storage.Seed {
		return storage.Seed{
			Header:  codec.Header{Index: 1, Term: 1, Cluster: id.Cluster},
			Store:   engine.NewStore(),
			Cluster: &codec.Cluster{Format: engine.NewestFormat},
		}
	}))
	must(t, os.WriteFile(filepath.Join(path, storage.ChecklistFile), nil, 0o600))

	for _, first := range []bool{true, false} {
		n := openAt(t, path)
		if !n.Catalog().OnHold() || n.ServesEstimates() || n.store.Dir.LacksHold() {
			t.Errorf("first start %t: on hold %t, serves estimates %t", first, n.Catalog().OnHold(), n.ServesEstimates())
		}
		closeNode(t, n)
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
				if count, _, _ := skip.AtLimit(store); count != i+1 {
					t.Errorf("%s: %d sequences after %d were created", m.name, count, i+1)
				}
			}
		}
	})
}

// TestRatesReachRestoreAndRecovery checks that allocation rates are available to a restore, through the backup, and
// to a recovery, through the data directory.
func TestRatesReachRestoreAndRecovery(t *testing.T) {
	const drawn = 1_000_000_000
	path := t.TempDir()
	statistics := usage.New()
	statistics.Open(filepath.Join(path, usage.FileName))
	begun := time.Now()
	n := open(t, Config{DataDir: path, Usage: statistics})
	busy := create(t, n, "busy", nil)
	small := create(t, n, "small", smallint)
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

	restored, err := recovery.Restore(t.TempDir(), "", info, h, store, c, recovery.Options{})
	if err != nil {
		t.Fatal(err)
	}

	s, err := recovery.OpenSurvivor(path)
	if err != nil {
		t.Fatal(err)
	}
	if s.Written.Before(begun.Truncate(time.Second)) || s.Written.After(time.Now()) {
		t.Errorf("the log was written at %v, by a node that started at %v", s.Written, begun)
	}

	recovered, err := s.Recover(recovery.Options{})
	s.Close()
	if err != nil {
		t.Fatal(err)
	}

	for _, f := range []recovery.Founded{restored, recovered} {
		m := openAt(t, f.DataDir)
		if b, s := next(t, m.Sequence(busy)), next(t, m.Sequence(small)); b < drawn || s <= 4096 {
			t.Errorf("the next values are %d and %d after:\n%s", b, s, f.Skipped)
		}
	}
}
