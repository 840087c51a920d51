package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
)

func TestForeignDirectories(t *testing.T) {
	for _, tt := range []struct {
		name    string
		files   map[string]string
		message string // Expected error text; empty if the directory is accepted.
	}{
		{"empty", nil, ""},
		{"file system root", map[string]string{"lost+found": ""}, ""},
		{"unrelated files", map[string]string{"thesis.txt": "x"}, `was not created by seqd (it contains "thesis.txt"`},
		{"PostgreSQL's", map[string]string{"PG_VERSION": "15"}, "was not created by seqd"},
		{"only a log", map[string]string{"raft.db": "x"}, "contains a Raft log (raft.db) but no identity.json"},
		{"waited in", map[string]string{waitingFile: "x", newWaitingFile: "", claimFile: "b", lockFile: ""}, ""},
		{"begun, not finished", map[string]string{initFile: "", logFile: "half a"}, ""},
		{"newer", map[string]string{identityFile: `{"format": 4, "cluster": "c", "node": "n"}`},
			"has format 4, but this release supports only formats up to 3"},
		{"damaged identity", map[string]string{identityFile: `{"format": 1, "clus`}, "identity.json is damaged"},
		{"without a log", map[string]string{identityFile: `{"format": 1, "cluster": "c", "node": "n"}`},
			"has no raft.db"},
		{"other node", map[string]string{identityFile: `{"format": 1, "cluster": "c", "node": "other"}`},
			`belongs to node "other", not "mine"`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			c := Config{}
			if tt.name == "other node" {
				c.Node = "mine"
			}

			for name, content := range tt.files {
				put(t, filepath.Join(dir, name), content)
			}

			if tt.message == "" {
				s, _ := initialized(t, dir)
				must.OK(t, s.Close())
				_, err := start(t, dir, c)
				must.OK(t, err)
				return
			}

			// Open may add only the lock file, and only to a directory that seqd created.
			if _, ours := tt.files[identityFile]; ours {
				put(t, filepath.Join(dir, lockFile), "")
			}

			wantRefusal(t, dir, c, tt.message)
			wantNoCreation(t, dir)
		})
	}

	file := filepath.Join(t.TempDir(), "file")
	put(t, file, "x")
	if _, err := Open(file, Config{}); err == nil || errors.Is(err, ErrEmpty) {
		t.Error("Open with a regular file as the data directory succeeded, want an error")
	}
}

// TestDataDirIsPrivate checks that other users cannot read the files in the data directory, even if the directory
// itself was created world-readable.
func TestDataDirIsPrivate(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.Chmod(dir, 0o755), os.Mkdir(filepath.Join(dir, "lost+found"), 0o700)); err != nil {
		t.Fatal(err)
	}

	s, _ := initialized(t, dir)
	must.OK(t, errors.Join(s.Dir.RecordRunning(), s.WriteClaim("b"), s.Close()))

	for i := range 2 { // First a new snapshots directory, then a world-readable one as older releases created.
		if i > 0 {
			_, err := start(t, dir, Config{})
			must.OK(t, err)
		}

		entries, err := os.ReadDir(dir)
		if err != nil || len(entries) < 4 {
			t.Fatal(entries, err)
		}

		for _, e := range entries {
			if info, err := e.Info(); err != nil || info.Mode().Perm()&0o077 != 0 {
				t.Errorf("%s: %v, %v", e.Name(), info.Mode(), err)
			}
		}

		if err := os.Chmod(filepath.Join(dir, snapshotsDir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
}

// TestNewDataDirectoryIsDurable checks that every directory on the path to a new data directory is synced
// before the identity makes it valid. Otherwise a power failure could remove it, and sequences would restart.
func TestNewDataDirectoryIsDurable(t *testing.T) {
	root, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}

	path := filepath.Join(root, "a", "b")
	d, err := openDataDir(path)
	if err != nil {
		t.Fatal(err)
	}
	defer d.close()

	synced := map[string]bool{}
	original := syncDir
	defer func() { syncDir = original }()

	syncDir = func(dir string) error {
		if _, err := os.Stat(d.file(identityFile)); err != nil {
			synced[dir] = true
		}
		if dir == filepath.Dir(root) {
			return fs.ErrPermission
		}
		return original(dir)
	}

	if err := d.finish(true); err != nil {
		t.Fatal(err)
	}

	for _, dir := range []string{path, filepath.Dir(path), root} {
		if !synced[dir] {
			t.Errorf("%s was not synced", dir)
		}
	}
}

func TestCreateRejectsTheDataOfAnotherNode(t *testing.T) {
	dir := t.TempDir()
	s, _ := initialized(t, dir)
	must.OK(t, s.Close())
	if err := Create(dir, "other", nil); err == nil || !strings.Contains(err.Error(), "is not empty") {
		t.Errorf("got %v, want an error that the directory is not empty", err)
	}
}

// Requests from other nodes and from tools can outlast a node, whose directory another process may then be using.
func TestClosedStoreWritesNoNotes(t *testing.T) {
	dir := t.TempDir()
	s := joined(t, dir, Config{})
	must.OK(t, s.Close())

	for file, err := range map[string]error{
		claimFile:      s.WriteClaim("b"),
		verdictFile:    s.WriteVerdict("b"),
		lostCommitFile: s.WriteLostCommit("b", func() {}),
		differenceFile: s.WriteDifference("b"),
		lastBackupFile: s.WriteLastBackup(time.Now()),
	} {
		if !errors.Is(err, ErrClosed) || s.Dir.has(file) {
			t.Errorf("%s: got %v; the file exists: %t", file, err, s.Dir.has(file))
		}
	}
}
