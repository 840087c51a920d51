package node

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// fingerprint returns a hash of all file names and contents under dir.
func fingerprint(t testing.TB, dir string) string {
	t.Helper()
	sum := sha256.New()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			fmt.Fprintln(sum, path)
			return err
		}
		b, err := os.ReadFile(path)
		if filepath.Base(path) != lockFile { // The lock file contains the PID of the last process.
			fmt.Fprintf(sum, "%s %d\n%s\n", path, len(b), b)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// wantRefusal checks that opening a data directory fails with the given message and leaves it unchanged.
func wantRefusal(t testing.TB, c Config, message string) {
	t.Helper()
	before := fingerprint(t, c.DataDir)
	n, err := Open(t.Context(), c)
	if err == nil {
		closeNode(t, n)
		t.Fatal("Open succeeded, want it to reject the data directory")
	}
	if !strings.Contains(err.Error(), message) {
		t.Errorf("error %q, want %q in it", err, message)
	}
	if fingerprint(t, c.DataDir) != before {
		t.Errorf("Open changed the data directory that it rejected: %v", err)
	}
}

func put(t testing.TB, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestSecondProcessIsRejected(t *testing.T) {
	c := Config{DataDir: t.TempDir()}
	n := open(t, c)
	wantRefusal(t, c, "in use by another seqd (process "+strconv.Itoa(os.Getpid())+")")
	if !strings.Contains(fmt.Sprint(Open(t.Context(), c)), c.DataDir) {
		t.Error("the error does not name the data directory")
	}
	create(t, n, "s", nil) // The first node keeps working.
	closeNode(t, n)
	open(t, c)
}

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
		{"only a log", map[string]string{"raft.db": "x"}, "was not created by seqd"},
		{"begun, not finished", map[string]string{initFile: "", logFile: "half a"}, ""},
		{"newer", map[string]string{identityFile: `{"format": 2, "cluster": "c", "node": "n"}`}, "has format 2, but this release supports only formats up to 1"},
		{"damaged identity", map[string]string{identityFile: `{"format": 1, "clus`}, "identity.json is damaged"},
		{"without a log", map[string]string{identityFile: `{"format": 1, "cluster": "c", "node": "n"}`}, "has no raft.db"},
		{"other node", map[string]string{identityFile: `{"format": 1, "cluster": "c", "node": "other"}`}, `belongs to node "other", not "mine"`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := Config{DataDir: t.TempDir()}
			if tt.name == "other node" {
				c.NodeID = "mine"
			}
			for name, content := range tt.files {
				put(t, filepath.Join(c.DataDir, name), content)
			}
			if tt.message == "" {
				n := open(t, c)
				create(t, n, "s", nil)
				return
			}
			// Open may add only the lock file, and only to a directory that seqd created.
			if _, ours := tt.files[identityFile]; ours {
				put(t, filepath.Join(c.DataDir, lockFile), "")
			}
			wantRefusal(t, c, tt.message)
		})
	}
	file := filepath.Join(t.TempDir(), "file")
	put(t, file, "x")
	if _, err := Open(t.Context(), Config{DataDir: file}); err == nil {
		t.Error("Open with a regular file as the data directory succeeded, want an error")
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
	if n = open(t, c); n.identity != id {
		t.Errorf("identity %+v became %+v", id, n.identity)
	}
}

// TestDataDirIsPrivate checks that other users cannot read the files in the data directory, even if the directory
// itself was created world-readable.
func TestDataDirIsPrivate(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.Chmod(dir, 0o755), os.Mkdir(filepath.Join(dir, "lost+found"), 0o700)); err != nil {
		t.Fatal(err)
	}
	for range 2 { // First a new snapshots directory, then a world-readable one as older releases created.
		n := open(t, Config{DataDir: dir})
		if err := errors.Join(n.Admin().Snapshot(t.Context()), n.Close(t.Context())); err != nil {
			t.Fatal(err)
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
	d, err := openDataDir(path, "")
	if err != nil {
		t.Fatal(err)
	}
	defer d.close()
	synced, original := map[string]bool{}, syncDir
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
