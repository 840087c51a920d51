package storage

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/mount"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/raftfsm/codec"
)

// tampered is a running store whose files a test changes. Its log begins at entry 151, and its snapshot ends
// at entry 300.
type tampered struct {
	*running
	t *testing.T
	// These are copies of the directory. The first is older than the log file's last transaction, and the second lacks
	// only entries of the tail file.
	old, recent string
	other       string // The directory of another cluster.
}

func (x *tampered) path(name string) string { return filepath.Join(x.dir, name) }

func (x *tampered) remove(pattern string) {
	paths, _ := filepath.Glob(x.path(pattern))
	if len(paths) == 0 {
		x.t.Fatal("nothing matches " + pattern)
	}

	for _, path := range paths {
		must.OK(x.t, os.RemoveAll(path))
	}
}

// overwrite copies a file as cp does, which keeps the inode.
func (x *tampered) overwrite(name, from string) {
	b, err := os.ReadFile(filepath.Join(from, name))
	must.OK(x.t, err)
	put(x.t, x.path(name), string(b))
}

// replace moves a file or a directory into place.
func (x *tampered) replace(name, from string) {
	x.remove(name)
	must.OK(x.t, os.Rename(filepath.Join(copyDataDir(x.t, from), name), x.path(name)))
}

// snapshot copies the state of the snapshot in x.old into a new one, whose metadata names the given entry.
func (x *tampered) snapshot(index uint64) error {
	_, trans := raft.NewInmemTransport("a")
	sink, err := x.Snapshots.Create(raft.SnapshotVersionMax, index, 2, alone("a"), 1, trans)
	if err != nil {
		return err
	}

	paths, _ := filepath.Glob(filepath.Join(x.old, snapshotsDir, "*", stateFile))
	state, err := os.ReadFile(paths[0])
	must.OK(x.t, err)
	_, err = sink.Write(state)

	return errors.Join(err, sink.Close())
}

// withTampered calls test with a function that returns a new running store each time.
func withTampered(t *testing.T, test func(open func(*testing.T) *tampered)) {
	used, _ := usedDataDir(t)
	other, _ := usedDataDir(t)

	test(func(t *testing.T) *tampered {
		x := &tampered{running: run(t, copyDataDir(t, used), engine.NewestFormat), t: t, other: other}
		x.add(2)
		x.old = x.crashed()

		must.OK(t, x.tailed.Checkpoint())
		x.add(2)
		x.recent = x.crashed()

		x.add(2)
		must.OK(t, x.CheckRestart())
		return x
	})
}

// TestCheckRestartAgreesWithARestart changes the files of a running node, and compares the result with a real start.
func TestCheckRestartAgreesWithARestart(t *testing.T) {
	cases := []struct {
		name, want string
		change     func(*tampered)
	}{
		{"directory deleted", "the data directory", func(x *tampered) { x.remove(".") }},
		{"directory emptied", "identity.json has been deleted", func(x *tampered) { x.remove("*") }},
		{"directory replaced by a copy", "raft.db has been replaced", func(x *tampered) { x.replace(".", x.recent) }},
		{"directory replaced by another node's", "identity.json has been replaced",
			func(x *tampered) { x.replace(".", x.other) }},
		{"identity emptied", "identity.json is damaged", func(x *tampered) { put(x.t, x.path(identityFile), "") }},
		{"log deleted", "raft.db has been deleted", func(x *tampered) { x.remove(logFile) }},
		{"log replaced", "raft.db has been replaced", func(x *tampered) { x.replace(logFile, x.old) }},
		{"log overwritten", "raft.db has been overwritten", func(x *tampered) {
			x.overwrite(logFile, x.old)
			x.t.Cleanup(func() { x.overwrite(logFile, x.recent) }) // Otherwise bolt would panic at its next write.
		}},
		{"tail deleted", "raft.tail has been deleted", func(x *tampered) { x.remove(tailFile) }},
		{"tail replaced", "raft.tail has been replaced", func(x *tampered) { x.replace(tailFile, x.recent) }},
		{"tail truncated", "raft.tail has been overwritten", func(x *tampered) { put(x.t, x.path(tailFile), "") }},
		{"tail overwritten before an append", "raft.tail has been overwritten", func(x *tampered) {
			x.overwrite(tailFile, x.recent)
			x.add(1)
		}},
		{"empty tail overwritten", "raft.tail has been overwritten", func(x *tampered) {
			must.OK(x.t, x.tailed.Checkpoint())
			x.overwrite(tailFile, x.recent)
		}},
		{"snapshots deleted", "has been deleted or replaced", func(x *tampered) { x.remove(snapshotsDir) }},
		{"snapshot's contents deleted", "has been deleted or replaced",
			func(x *tampered) { x.remove("snapshots/*/" + stateFile) }},
		{"snapshot's metadata deleted", "has been deleted or replaced",
			func(x *tampered) { x.remove("snapshots/*/" + metaFile) }},
		{"snapshots replaced", "belongs to another cluster", func(x *tampered) { x.replace(snapshotsDir, x.other) }},

		{"identity written again", "", func(x *tampered) { x.replace(identityFile, x.old) }},
		{"snapshots replaced by a copy", "", func(x *tampered) { x.replace(snapshotsDir, x.old) }},
		{"lock deleted", "", func(x *tampered) { x.remove(lockFile) }},
		{"directory moved back", "", func(x *tampered) {
			must.OK(x.t, os.Rename(x.dir, x.dir+".old"))
			if x.CheckRestart() == nil {
				x.t.Error("the move was not noticed")
			}
			must.OK(x.t, os.Rename(x.dir+".old", x.dir))
		}},
		{"directory replaced by a link to it", "", func(x *tampered) {
			must.OK(x.t, errors.Join(os.Rename(x.dir, x.dir+".new"), os.Symlink(x.dir+".new", x.dir)))
		}},
		{"files of the runbook deleted", "", func(x *tampered) {
			for _, name := range []string{differenceFile, claimFile, ChecklistFile, beforeRecovery("c")} {
				put(x.t, x.path(name), "")
				must.OK(x.t, x.CheckRestart())
				x.remove(name)
			}
		}},
		{"snapshot deleted that the log can replace", "", func(x *tampered) {
			must.OK(x.t, x.snapshot(400))
			x.remove("snapshots/2-400-*")
		}},
		{"snapshots deleted and written again", "", func(x *tampered) {
			x.remove(snapshotsDir)
			must.OK(x.t, x.snapshot(300))
		}},
	}

	withTampered(t, func(open func(*testing.T) *tampered) {
		for _, c := range cases {
			t.Run(c.name, func(t *testing.T) {
				x := open(t)
				want, err := start(t, x.crashed(), Config{})
				must.OK(t, err)

				c.change(x)
				found := x.CheckRestart()
				if (found == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(found), c.want) {
					t.Errorf("got %v, want %q", found, c.want)
				}

				var got []byte
				if _, missing := os.Stat(x.dir); missing == nil {
					got, err = start(t, x.crashed(), Config{})
				}
				if keepsData := err == nil && bytes.Equal(got, want); keepsData != (found == nil) {
					t.Errorf("a restart keeps the data: %t (%v), but the check returned %v", keepsData, err, found)
				}
			})
		}
	})
}

// A busy node writes to the file before any check has run, and bolt may then panic. A recovery must still be possible.
func TestNodeDoesNotStartAfterItsLogWasOverwritten(t *testing.T) {
	dir, _ := usedDataDir(t)
	old := copyDataDir(t, dir)

	var fatal error
	s, err := Open(dir, Config{Fatal: func(err error) { fatal = err }})
	must.OK(t, err)
	log, err := s.Log()
	must.OK(t, err)

	for index := uint64(501); fatal == nil && index < 600; index++ {
		if index == 550 {
			(&tampered{running: &running{dir: dir}, t: t}).overwrite(logFile, old)
		}

		// Fatal gets the error.
		_ = log.Entries.StoreLog(&raft.Log{Index: index, Term: 2, Type: raft.LogNoop, Data: make([]byte, 4096)})
	}

	_ = s.Close() // The log has failed.

	if !errors.Is(fatal, errOverwritten) {
		t.Fatalf("the node exits with %v", fatal)
	}

	wantRefusal(t, dir, Config{}, "were overwritten while the node was running")

	stopped, err := OpenStopped(dir)
	must.OK(t, err)
	id := NewIdentity("a")
	must.OK(t, stopped.Replace(id, Seed{
		Header:  codec.Header{Cluster: id.Cluster, Index: 600, Term: 3},
		Store:   engine.NewStore(),
		Cluster: &codec.Cluster{},
	}))
	stopped.Close()

	_, err = start(t, dir, Config{})
	must.OK(t, err)
}

// The next process resolves a relative path again, in whichever directory then has the name of this one's.
func TestWorkingDirectoryIsReplaced(t *testing.T) {
	parent := filepath.Join(t.TempDir(), "app")
	must.OK(t, os.Mkdir(parent, 0o700))
	t.Chdir(parent)

	s, _ := initialized(t, "data")
	defer s.Close()

	must.OK(t, s.CheckRestart())

	must.OK(t, errors.Join(os.Rename(parent, parent+".old"), os.CopyFS(parent, os.DirFS(parent+".old"))))
	if err := s.CheckRestart(); !errors.Is(err, errReplaced) {
		t.Errorf("got %v", err)
	}
}

func TestBindMountIsNoAlarm(t *testing.T) {
	testskip.Slow(t, testskip.NeedsRoot)

	withTampered(t, func(open func(*testing.T) *tampered) {
		x := open(t)
		if err := mount.Bind(x.dir, x.dir); err != nil {
			testskip.Missing(t, testskip.Root, fmt.Errorf("a bind mount needs root: %w", err))
		}
		defer func() { must.OK(t, mount.Detach(x.dir)) }()

		must.OK(t, x.CheckRestart())
	})
}

// The node reports a result only if the next check confirms it, but an overwritten tail file is never forgotten.
func TestOwnWritesAreNoAlarm(t *testing.T) {
	withTampered(t, func(open func(*testing.T) *tampered) {
		x := open(t)
		var done atomic.Bool
		go func() {
			defer done.Store(true)
			for range 3 {
				x.add(300)
				if err := errors.Join(x.tailed.Checkpoint(), x.snapshot(300)); err != nil {
					t.Error(err)
				}
			}
		}()

		for !done.Load() {
			_ = x.CheckRestart()
		}

		must.OK(t, x.CheckRestart())
	})
}

func TestSnapshotsThatKeepFailing(t *testing.T) {
	dir := t.TempDir()
	s, _ := initialized(t, dir)
	defer s.Close()

	attempt := func(step string, fails bool) {
		t.Helper()

		_, trans := raft.NewInmemTransport("a")
		sink, err := s.Snapshots.Create(raft.SnapshotVersionMax, 1, 1, alone("a"), 1, trans)
		if err == nil {
			err = errors.Join(codec.WriteSnapshot(sink, codec.Header{Cluster: s.Identity.Cluster},
				engine.NewStore(), &codec.Cluster{}), sink.Close())
		}

		if (err != nil) != fails || s.LacksSnapshot() != fails {
			t.Errorf("%s: the snapshot returned %v, and is lacking: %t", step, err, s.LacksSnapshot())
		}
	}

	log := filepath.Join(dir, logFile)
	must.OK(t, os.Rename(log, log+".old"))
	attempt("one failure", true)
	must.OK(t, os.Rename(log+".old", log))
	must.OK(t, s.CheckRestart())

	must.OK(t, beginSnapshot(t, s.Snapshots, 2).Cancel())
	if err := s.CheckRestart(); !strings.Contains(fmt.Sprint(err), "snapshots keep failing") {
		t.Errorf("after two failures: %v", err)
	}

	attempt("after the repair", false)
	must.OK(t, s.CheckRestart())

	must.OK(t, os.RemoveAll(filepath.Join(dir, snapshotsDir)))
	if err := s.CheckRestart(); err != nil || !s.LacksSnapshot() {
		t.Errorf("without a snapshot that only followers need: %v, and it is lacking: %t", err, s.LacksSnapshot())
	}

	attempt("without the directory", false)
}

// Raft shortens the open log after a snapshot, so the original directory would be incomplete when it returns.
func TestNoSnapshotIsWrittenAwayFromTheLog(t *testing.T) {
	withTampered(t, func(open func(*testing.T) *tampered) {
		x := open(t)
		for name, standIn := range map[string]string{"an empty directory": t.TempDir(), "a copy": x.crashed()} {
			must.OK(t, errors.Join(os.Rename(x.dir, x.dir+".old"), os.Rename(standIn, x.dir)))
			if x.snapshot(400) == nil {
				t.Errorf("a snapshot was written to %s", name)
			}
			must.OK(t, errors.Join(os.RemoveAll(x.dir), os.Rename(x.dir+".old", x.dir)))
		}

		must.OK(t, x.snapshot(400))
	})
}

// The cluster's format can rise at any time, which makes the next append write the identity file.
func TestUpgradeLeavesALostDirectoryAlone(t *testing.T) {
	dir, _ := usedDataDir(t)
	r := run(t, dir, 1)
	must.OK(t, os.RemoveAll(dir))

	r.format = engine.NewestFormat
	r.add(1)
	if _, err := os.Stat(dir); err == nil {
		t.Error("the directory exists again")
	}
}

// An operator may restore the backup into the old path before the node has stopped.
func TestNothingIsWrittenToAnotherNodesDirectory(t *testing.T) {
	withTampered(t, func(open func(*testing.T) *tampered) {
		x := open(t)
		x.replace(".", x.other)
		put(t, x.path(verdictFile), "")
		before := fingerprint(t, x.dir)
		must.OK(t, x.WriteVerdict(""))

		for i, err := range []error{
			x.snapshot(400), x.WriteCommitted(400, 2), x.WriteVerdict("differs"), x.Dir.RecordStopped(400),
		} {
			if !errors.Is(err, errReplaced) {
				t.Errorf("write %d returned %v", i, err)
			}
		}

		if fingerprint(t, x.dir) != before {
			t.Error("the other node's directory has changed")
		}
	})
}

// A leader finds damage in the middle of its snapshot only when it opens it for a follower.
func TestUnreadableSnapshotIsReplaced(t *testing.T) {
	withTampered(t, func(open func(*testing.T) *tampered) {
		x := open(t)
		if _, _, err := x.Snapshots.Open("superseded"); err == nil || x.LacksSnapshot() {
			t.Fatalf("opening an old snapshot returned %v, and LacksSnapshot is %v", err, x.LacksSnapshot())
		}

		id := x.watched.remembered().ID
		path := x.path(filepath.Join(snapshotsDir, id, stateFile))
		state, err := os.ReadFile(path)
		must.OK(t, err)
		state[len(state)-1]++
		put(t, path, string(state))

		for range 3 {
			if _, _, err := x.Snapshots.Open(id); err == nil {
				t.Fatal("the damaged snapshot was opened")
			}
		}
		must.OK(t, x.watched.failure()) // No attempt to replace it has failed.
		if !x.LacksSnapshot() {
			t.Error("the damaged snapshot does not cause another")
		}

		must.OK(t, x.snapshot(301))
		if x.LacksSnapshot() {
			t.Error("the new snapshot causes another")
		}
	})
}
