package storage

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/otheruser"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/raftfsm/node/internal/rafttest"
)

// Unusual but valid data directories, including those of older releases, open with the complete state, and their
// obsolete data is removed.
func TestUnusualDataDirs(t *testing.T) {
	testskip.Sequential(t)
	t.Parallel()

	dir, want := usedDataDir(t)
	found := survey(t, dir)
	base, term := found.base()
	if base < 10 || found.first >= base || found.last < base+10 {
		t.Fatalf("%+v", found)
	}

	snapshot := filepath.Join(snapshotsDir, found.snapshot.ID)
	for name, change := range map[string]func(t *testing.T, dir string){
		"old entries below a snapshot of the leader's": func(t *testing.T, dir string) {
			inLog(t, dir, func(s *logStore) {
				must.OK(t, s.DeleteRange(1, base))
				must.OK(t, s.StoreLogs(rafttest.Noops(1, base-5, term)))
			})
		},
		"a gap further down": func(t *testing.T, dir string) {
			inLog(t, dir, func(s *logStore) { must.OK(t, s.DeleteRange(base-20, base-10)) })
		},
		"a snapshot half deleted": func(t *testing.T, dir string) {
			old := filepath.Join(dir, snapshotsDir, "1-3-1500000000000")
			must.OK(t, os.Mkdir(old, 0o700))
			put(t, filepath.Join(old, stateFile), "half")
		},
		"a snapshot without its state file": func(t *testing.T, dir string) {
			old := filepath.Join(dir, snapshotsDir, "1-3-1500000000000")
			must.OK(t, os.CopyFS(old, os.DirFS(filepath.Join(dir, snapshot))))
			must.OK(t, os.Remove(filepath.Join(old, stateFile)))
		},
		"an empty snapshot directory": func(t *testing.T, dir string) {
			must.OK(t, os.Mkdir(filepath.Join(dir, snapshotsDir, "1-3-1500000000000"), 0o700))
		},
		"a snapshot half written": func(t *testing.T, dir string) {
			must.OK(t, os.CopyFS(filepath.Join(dir, snapshotsDir, "9-9999-1500000000000.tmp"),
				os.DirFS(filepath.Join(dir, snapshot))))
		},
		"a snapshot without its files, the log being whole": func(t *testing.T, dir string) {
			must.OK(t, os.Mkdir(filepath.Join(dir, snapshotsDir, fmt.Sprintf("%d-%d-1900000000000", term, found.last)),
				0o700))
		},
		"a snapshot of a release without checksums of labels": func(t *testing.T, dir string) {
			must.OK(t, os.Remove(filepath.Join(dir, snapshot, metaSumFile)))
		},
		"a damaged entry that the snapshot has": func(t *testing.T, dir string) {
			inLog(t, dir, func(s *logStore) {
				must.OK(t, s.file.StoreLogs([]*raft.Log{{
					Index:      base - 10,
					Term:       term,
					Extensions: []byte{1, 2, 3, 4},
				}}))
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := copyDataDir(t, dir)
			change(t, dir)
			if state, err := read(t, dir); err != nil || !bytes.Equal(state, want) {
				t.Errorf("reading for a recovery returned a different state or an error: %v", err)
			}

			wantState(t, dir, Config{}, want)
			inLog(t, dir, func(s *logStore) {
				from, err := s.FirstIndex()
				must.OK(t, err)
				last, err := s.LastIndex()
				must.OK(t, err)
				for i := from; i <= last; i++ {
					var l raft.Log
					must.OK(t, s.GetLog(i, &l))
				}
			})

			names, err := (&Dir{path: dir}).snapshotDirs()
			if err != nil || len(names) != 1 || names[0] != found.snapshot.ID {
				t.Errorf("snapshots %v, %v", names, err)
			}
		})
	}
}

// If a snapshot from the leader replaces a log that ends in uncommitted entries, the snapshot determines the state,
// and no old entry remains that could be replicated.
func TestSnapshotOverAnotherLog(t *testing.T) {
	dir, _ := usedDataDir(t)
	found := survey(t, dir)
	base, term := found.base()

	snapshot := func(t *testing.T, dir string) []byte {
		inLog(t, dir, func(s *logStore) { must.OK(t, s.DeleteRange(1, found.last)) })
		state, err := read(t, dir)
		must.OK(t, err)
		return state
	}

	want := snapshot(t, copyDataDir(t, dir))
	for name, list := range map[string][]*raft.Log{
		"shorter": rafttest.Noops(base-100, base-1, term),
		"as long": rafttest.Noops(base-100, base, term-1),
		"longer":  rafttest.Noops(base-100, base+100, term-1),
	} {
		t.Run(name, func(t *testing.T) {
			dir := copyDataDir(t, dir)
			inLog(t, dir, func(s *logStore) {
				must.OK(t, s.DeleteRange(1, found.last))
				must.OK(t, s.StoreLogs(list))
			})

			if state, err := read(t, dir); err != nil || !bytes.Equal(state, want) {
				t.Errorf("reading for a recovery returned a different state or an error: %v", err)
			}

			wantState(t, dir, Config{}, want)
			inLog(t, dir, func(s *logStore) {
				if from, err := s.FirstIndex(); err != nil || from != 0 {
					t.Errorf("the log begins at %d, %v; want it empty", from, err)
				}
			})
		})
	}
}

// A permission error must not lead to the advice to discard the data directory.
func TestForeignOwner(t *testing.T) {
	denied := os.FileMode(0) // Mode 0 denies access even to the owner.
	if os.Getuid() == 0 {
		denied = 0o700
	}

	dir, want := usedDataDir(t)
	must.OK(t, os.Chmod(filepath.Dir(dir), 0o755))
	must.OK(t, os.Chmod(dir, 0o777))

	asOtherUser := func(f func()) {
		if denied == 0 {
			f()
		} else {
			otheruser.Do(t, f)
		}
	}

	for _, name := range []string{logFile, snapshotsDir, identityFile, lockFile} {
		for _, other := range []string{logFile, snapshotsDir, identityFile, lockFile} {
			must.OK(t, os.Chmod(filepath.Join(dir, other), 0o777))
		}

		must.OK(t, os.Chmod(filepath.Join(dir, name), denied))
		asOtherUser(func() {
			_, err := Open(dir, Config{})
			if err == nil || !strings.Contains(err.Error(), "must be owned by") ||
				strings.Contains(err.Error(), "remove it from the cluster") {
				t.Errorf("%s owned by another user: got %v, want an ownership error without advice to remove the node",
					name, err)
			}
		})
	}

	must.OK(t, os.Chmod(filepath.Join(dir, lockFile), 0o700))
	wantState(t, dir, Config{}, want)
}
