package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/otheruser"
	"seqd/cmd/e2e/harness/synctrace"
	"seqd/cmd/seqd/owner"
	"seqd/engine"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/node/recovery"
	"seqd/raftfsm/skip"
)

// TestUnwritableChecklist checks that the output holds the checklist if its file cannot be written.
func TestUnwritableChecklist(t *testing.T) {
	skipped := skip.Plan{}.Apply(engine.NewStore(), 1)
	for dir, want := range map[string]bool{t.TempDir(): false, filepath.Join(t.TempDir(), "missing"): true} {
		var out strings.Builder
		must.OK(t, printFounded(&out, recovery.Founded{DataDir: dir, Skipped: skipped}))
		if printed := strings.Contains(out.String(), "\nreason\t"); printed != want {
			t.Errorf("%s: the checklist is printed: %t", dir, printed)
		}
	}
}

func TestBackupReplacesOnlyBackups(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct {
		name, content string
		want          bool
	}{
		{"backup", "seqdback\x01 and so on", true},
		{"empty", "", true},
		{"letter", "Dear Joe, …", false},
		{"short", "seqd", false},
	} {
		path := filepath.Join(dir, c.name)
		if err := os.WriteFile(path, []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := replaceable(path); (err == nil) != c.want {
			t.Errorf("%s: %v", c.name, err)
		}
	}

	for path, want := range map[string]bool{
		filepath.Join(dir, "new"): true, stdio: true, dir: false, os.DevNull: false,
	} {
		if err := replaceable(path); (err == nil) != want {
			t.Errorf("%s: %v", path, err)
		}
	}
}

// TestBackupBelongsToTheOwnerOfItsDirectory replaces an earlier backup of root, which the owner cannot read.
func TestBackupBelongsToTheOwnerOfItsDirectory(t *testing.T) {
	otheruser.Require(t)

	const other = 54321
	dir := t.TempDir()
	path := filepath.Join(dir, "backup")
	var content bytes.Buffer

	err := errors.Join(codec.WriteBackup(&content, codec.BackupInfo{}, codec.Header{Cluster: "c"},
		engine.NewStore(), &codec.Cluster{}),
		os.Chmod(filepath.Dir(dir), 0o755), os.Chown(dir, other, other), os.WriteFile(path, content.Bytes(), 0o600))
	if err != nil {
		t.Fatal(err)
	}

	file, err := owner.Of(path, io.Discard)
	if err == nil {
		_, err = writeBackup(&content, checkFraming, file, io.Discard)
	}
	if info, _ := os.Stat(path); err != nil || info.Sys().(*syscall.Stat_t).Uid != other {
		t.Errorf("the backup is not owned by the owner of its directory (%v)", err)
	}
}

func TestSyncsOfBackup(t *testing.T) {
	synctrace.Check(t, `
		+.backup.partial-N sync .backup.partial-N
		-.backup.partial-N +backup sync .`,
		func(dir string) func() error {
			var content bytes.Buffer
			must.OK(t, codec.WriteBackup(&content, codec.BackupInfo{}, codec.Header{Cluster: "c"},
				engine.NewStore(), &codec.Cluster{}))
			file, err := owner.Of(filepath.Join(dir, "backup"), io.Discard)
			must.OK(t, err)
			return func() error {
				_, err := writeBackup(&content, checkFraming, file, io.Discard)
				return err
			}
		})
}

func TestBackupKeepsOtherClusters(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "f")

	// save writes a backup. Each file is then described by its name, its cluster and its log index.
	save := func(cluster string, index uint64, warns bool, want string) {
		t.Helper()

		var warning bytes.Buffer
		file, err := owner.Of(path, io.Discard)
		must.OK(t, err)
		_, err = writeBackup(backupOf(t, cluster, index), checkFraming, file, &warning)
		must.OK(t, err)
		entries, err := os.ReadDir(dir)
		must.OK(t, err)

		var got []string
		for _, e := range entries {
			h, _ := backupHeader(filepath.Join(dir, e.Name()))
			got = append(got, fmt.Sprint(e.Name(), "=", h.Cluster, h.Index))
		}

		if strings.Join(got, " ") != want || strings.Contains(warning.String(), "is kept as") != warns {
			t.Errorf("got %v and the warning %q, want %s", got, &warning, want)
		}
	}

	save("a", 1, false, "f=a1")
	save("a", 2, false, "f=a2")
	save("b", 1, true, "f=b1 f.a=a2")
	save("a", 3, true, "f=a3 f.a=a2 f.b=b1")
	save("b", 2, true, "f=b2 f.a=a3 f.b=b1")
	must.OK(t, os.Truncate(path, 100)) // A damaged or older file must not replace one that was kept.
	save("a", 1, true, "f=a1 f.a=a3 f.b=b1 f.b.2=b2")
	save("c", 1, true, "f=c1 f.a=a3 f.a.2=a1 f.b=b1 f.b.2=b2")
	must.OK(t, os.WriteFile(path, []byte("seqdback\x7f"), 0o600))
	save("c", 2, true, "f=c2 f.a=a3 f.a.2=a1 f.b=b1 f.b.2=b2 f.unknown=0")
}

func TestDamagedBackupReplacesNothing(t *testing.T) {
	dir := t.TempDir()
	file, err := owner.Of(filepath.Join(dir, "f"), io.Discard)
	must.OK(t, err)
	_, err = writeBackup(backupOf(t, "a", 1), checkFraming, file, io.Discard)
	must.OK(t, err)

	next, err := io.ReadAll(backupOf(t, "a", 2))
	must.OK(t, err)
	changed := bytes.Clone(next)
	changed[len(changed)/2] ^= 1

	for name, stream := range map[string][]byte{
		"empty":     nil,
		"truncated": next[:len(next)-1],
		"changed":   changed,
		"extended":  append(bytes.Clone(next), 0),
	} {
		if _, err := writeBackup(bytes.NewReader(stream), checkFraming, file, io.Discard); err == nil {
			t.Errorf("%s: the stream was accepted", name)
		}

		entries, err := os.ReadDir(dir)
		must.OK(t, err)
		if h, _ := backupHeader(file.Path); len(entries) != 1 || h.Index != 1 || !isIntact(file.Path) {
			t.Errorf("%s: the directory has %v, and the backup has the header %+v", name, entries, h)
		}
	}
}

func TestBackupRemovesAbandonedFiles(t *testing.T) {
	dir := t.TempDir()
	files := []struct {
		name    string
		age     time.Duration
		removed bool
	}{
		{".f.partial-1", 2 * abandonedAfter, true},
		{".f.partial-2", time.Minute, false}, // Another backup is running.
		{".f.partial-1.keep", 2 * abandonedAfter, false},
		{".g.partial-3", 2 * abandonedAfter, false},
		{".f.20270103", 2 * abandonedAfter, false},
	}

	for _, f := range files {
		path := filepath.Join(dir, f.name)
		must.OK(t, os.WriteFile(path, []byte("seqdback"), 0o600))
		must.OK(t, os.Chtimes(path, time.Time{}, time.Now().Add(-f.age)))
	}

	file, err := owner.Of(filepath.Join(dir, "f"), io.Discard)
	must.OK(t, err)
	_, err = writeBackup(backupOf(t, "a", 1), checkFraming, file, io.Discard)
	must.OK(t, err)

	for _, f := range files {
		if _, err := os.Stat(filepath.Join(dir, f.name)); (err != nil) != f.removed {
			t.Errorf("%s: got %v, want it removed: %t", f.name, err, f.removed)
		}
	}
}

// TestBackupKeepsNoData covers both files that the command reads in full: the new backup, and an earlier one of another
// cluster.
func TestBackupKeepsNoData(t *testing.T) {
	const size = 15 << 20
	store := engine.NewStore()
	tx := engine.Begin(store.Catalog(), engine.PostgresDatabase, nil)
	comment := &engine.Comment{Class: engine.ClassSchema, OID: engine.PublicNamespace, Text: strings.Repeat("x", size)}
	must.OK(t, tx.SetComment(comment))
	if r := store.Apply(1, tx.Commit()); r.Err != nil {
		t.Fatal(r.Err)
	}

	var content bytes.Buffer
	must.OK(t, codec.WriteBackup(&content, codec.BackupInfo{}, codec.Header{}, store, &codec.Cluster{}))
	file, err := owner.Of(filepath.Join(t.TempDir(), "f"), io.Discard)
	must.OK(t, err)

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err = writeBackup(&content, checkFraming, file, io.Discard)
	intact := isIntact(file.Path)
	runtime.ReadMemStats(&after)

	if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || !intact || allocated > size/2 {
		t.Errorf("allocated %d bytes for %d bytes of data; intact: %t, error: %v", allocated, size, intact, err)
	}
}

// onWrite is a writer that calls a function.
type onWrite func() error

func (f onWrite) Write(b []byte) (int, error) { return len(b), f() }

func TestBackupLocksItsDirectory(t *testing.T) {
	dir, err := os.Open(t.TempDir())
	must.OK(t, err)
	defer dir.Close()

	lock := func() error { return syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }
	file, err := owner.Of(filepath.Join(dir.Name(), "f"), io.Discard)
	must.OK(t, err)
	var during error // The warning is printed between the two renames.
	for _, cluster := range []string{"a", "b"} {
		_, err = writeBackup(backupOf(t, cluster, 1), checkFraming, file, onWrite(func() error {
			during = lock()
			return nil
		}))
		must.OK(t, err)
	}

	if !errors.Is(during, syscall.EWOULDBLOCK) {
		t.Errorf("another backup could replace the file at the same time: %v", during)
	}
}

func TestBackupReportsFullDisk(t *testing.T) {
	_, _, err := copyBackup(backupOf(t, "a", 1), checkFraming, onWrite(func() error { return syscall.ENOSPC }))
	if !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v", err)
	}
}

func backupOf(t *testing.T, cluster string, index uint64) io.Reader {
	var content bytes.Buffer
	must.OK(t, codec.WriteBackup(&content, codec.BackupInfo{}, codec.Header{Cluster: cluster, Index: index},
		engine.NewStore(), &codec.Cluster{}))
	return &content
}
