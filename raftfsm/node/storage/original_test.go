package storage

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/mount"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/otheruser"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/synctrace"
	"seqd/cmd/e2e/harness/testskip"
)

// original returns a new data directory. It skips the test if copies cannot be detected.
func original(t *testing.T) string {
	t.Helper()

	dir := filepath.Join(t.TempDir(), "the data")
	must.OK(t, initialize(dir))
	if birthTime(dir) == "" {
		testskip.Missing(t, testskip.Btime, fmt.Errorf("the file system of %s has no birth times", dir))
	}

	awaitTick(t, dir)
	return dir
}

// awaitTick waits until new files are younger than originalFile. The kernel's clock for files has steps of up to 10 ms.
func awaitTick(t *testing.T, dir string) {
	for probe := filepath.Join(t.TempDir(), "probe"); ; time.Sleep(time.Millisecond) {
		put(t, probe, "")
		if birthTime(probe) != birthTime(filepath.Join(dir, originalFile)) {
			return
		}
		must.OK(t, os.Remove(probe))
	}
}

// shell runs commands in the parent of a data directory, whose path is $1.
func shell(t *testing.T, dir, commands string) {
	t.Helper()
	cmd := exec.Command("sh", "-ec", commands, "sh", dir)
	cmd.Dir = filepath.Dir(dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", commands, err, out)
	}
}

// copyFiles copies files as cp does, which keeps the inode of an existing file.
func copyFiles(t *testing.T, from, to string, names ...string) {
	for _, name := range names {
		b, err := os.ReadFile(filepath.Join(from, name))
		must.OK(t, err)
		put(t, filepath.Join(to, name), string(b))
	}
}

// renew runs a node for long enough to renew originalFile.
func renew(t *testing.T, dir string) {
	t.Helper()
	s, err := Open(dir, Config{})
	must.OK(t, err)
	must.OK(t, errors.Join(s.RenewOriginal(), s.Close()))
}

func TestCopyDoesNotStart(t *testing.T) {
	for name, c := range map[string]struct{ save, restore string }{
		"cp -a":              {`cp -a "$1" saved`, `rm -r "$1"; mv saved "$1"`},
		"tar":                {`tar -cf saved -C "$1" .`, `rm -r "$1"; mkdir "$1"; tar -xf saved -C "$1"`},
		"over the old files": {`cp -a "$1" saved`, `cp -a saved/. "$1"`},
	} {
		t.Run(name, func(t *testing.T) {
			dir := original(t)
			shell(t, dir, c.save)
			renew(t, dir)
			shell(t, dir, c.restore)

			wantRefusal(t, dir, Config{}, dir+" is a copy")
			wantNoCreation(t, dir)
		})
	}
}

// Every way to a valid directory must protect it before the node has run.
func TestCopyOfNewDirectoryDoesNotStart(t *testing.T) {
	original(t)

	member, _ := usedDataDir(t)
	restored := t.TempDir()
	must.OK(t, Create(restored, "a", newSeed))

	for _, dir := range []string{member, restored} {
		awaitTick(t, dir)
		copied := t.TempDir()
		must.OK(t, os.CopyFS(copied, os.DirFS(dir)))
		wantRefusal(t, copied, Config{}, "is a copy")
	}
}

func TestOriginalStarts(t *testing.T) {
	for name, commands := range map[string]string{
		"renamed":            `mv "$1" elsewhere; ln -s elsewhere "$1"`,
		"moved file by file": `mv "$1" old; mkdir "$1"; mv old/* "$1"`,
		"new attributes":     `chown -R "$(id -u)" "$1"; chmod -R g+rw "$1"; touch -t 200101010000 "$1"/*`,
		"read by a backup":   `cp -a "$1" saved; mkdir links; ln "$1"/original links`,
		"missing file":       `rm "$1"/original`,
		"empty file":         `: >"$1"/original`,
		"temporary file":     `echo half >"$1"/original.tmp`,

		// Release 1.1.0 has replaced the data, and has left the file.
		"file of another cluster": `echo 'other a 1.000000000' >"$1"/original`,
		"file of another node":    `read -r cluster rest <"$1"/original; echo "$cluster b 1.000000000" >"$1"/original`,
		// The file was written by a kernel that reported no birth times.
		"no recorded time": `read -r cluster rest <"$1"/original; echo "$cluster a " >"$1"/original`,
	} {
		t.Run(name, func(t *testing.T) {
			dir := original(t)
			shell(t, dir, commands)
			renew(t, dir)
			wantStart(t, dir)

			// The renewal has restored the protection.
			awaitTick(t, dir)
			shell(t, dir, `cp -a "$1"/. copy`)
			wantRefusal(t, filepath.Join(filepath.Dir(dir), "copy"), Config{}, "is a copy")
		})
	}
}

func TestOriginalStartsAfterMountsAndOnFullDisk(t *testing.T) {
	testskip.Slow(t, testskip.NeedsRoot)
	original(t)

	volume, inContainer := t.TempDir(), t.TempDir()
	mount.TmpfsForTest(t, volume, "size=1m")
	must.OK(t, initialize(volume))
	awaitTick(t, volume)
	must.OK(t, errors.Join(mount.Remount(volume, "size=2m"), mount.Bind(volume, inContainer)))
	defer func() { must.OK(t, mount.Detach(inContainer)) }()

	must.OK(t, os.Chown(filepath.Join(volume, originalFile), 65534, 65534))
	s, err := Open(inContainer, Config{})
	must.OK(t, err)

	if err := os.WriteFile(filepath.Join(volume, "filler"), make([]byte, 2<<20), 0o600); !outOfSpace(err) {
		t.Errorf("filling the disk returned %v", err)
	}
	if err := s.RenewOriginal(); !outOfSpace(err) || s.Dir.has(newOriginalFile) {
		t.Errorf("the renewal returned %v, or has left its temporary file", err)
	}

	must.OK(t, s.Close())
	wantStart(t, volume)
}

// The trace shows that a crash at any moment leaves either the old file or the complete new one.
func TestSyncsOfRenewal(t *testing.T) {
	dir := original(t)
	s, err := Open(dir, Config{})
	must.OK(t, err)
	synctrace.Expect(t, dir, `
		+original.tmp sync original.tmp
		~original -original.tmp`, s.RenewOriginal)

	if trace, err := synctrace.Run(t, dir, 1, s.RenewOriginal); !errors.Is(err, syscall.EIO) ||
		trace != "+original.tmp sync original.tmp\n-original.tmp" {
		t.Errorf("a renewal whose sync has failed returned %v:\n%s", err, trace)
	}

	must.OK(t, s.Close())
	wantStart(t, dir)
}

func TestRenewalKeepsEvidence(t *testing.T) {
	for name, commands := range map[string]string{
		"overwritten": `cp saved/original "$1"`,
		"replaced":    `mv "$1" old; mv saved "$1"`,
	} {
		t.Run(name, func(t *testing.T) {
			dir := original(t)
			shell(t, dir, `cp -a "$1" saved`)
			s, err := Open(dir, Config{})
			must.OK(t, err)
			must.OK(t, s.RenewOriginal())

			shell(t, dir, commands)
			must.OK(t, errors.Join(s.RenewOriginal(), s.Close()))
			if err := s.RenewOriginal(); !errors.Is(err, ErrClosed) {
				t.Errorf("a renewal after Close returned %v", err)
			}

			wantRefusal(t, dir, Config{}, "is a copy")
		})
	}
}

func TestCopyCanBeRecovered(t *testing.T) {
	dir := original(t)
	shell(t, dir, `mv "$1" lost; cp -a lost "$1"`)
	_, err := read(t, dir)
	must.OK(t, err)
	wantRefusal(t, dir, Config{}, "is a copy")

	stopped, err := OpenStopped(dir)
	must.OK(t, err)
	id := NewIdentity("a")
	must.OK(t, stopped.Replace(id, newSeed(id)))
	stopped.Close()
	wantStart(t, dir)

	awaitTick(t, dir)
	shell(t, dir, `mv "$1" lost-again; cp -a lost-again "$1"`)
	wantRefusal(t, dir, Config{}, "is a copy")
}

func TestHintForMovedDirectory(t *testing.T) {
	dir := original(t)
	for range 2 { // The second move finds the file that the first one has left.
		shell(t, dir, `mv "$1" old; cp -a old "$1"; rm -r old`)
		_, command, ok := strings.Cut(fmt.Sprint(openAndClose(dir)), "run: mv ")
		if !ok {
			t.Fatal("the copy has started, or the error has no command")
		}

		shell(t, dir, "mv "+command)
		renew(t, dir)
		wantStart(t, dir)
		awaitTick(t, dir)
	}
}

// A server that root has started once must not leave a file that hides a copy from the directory's owner.
func TestMarkOfAnotherUser(t *testing.T) {
	otheruser.Require(t)
	dir := ports.SocketDir(t)
	must.OK(t, os.Chmod(dir, 0o777))
	dir = filepath.Join(dir, "data")
	otheruser.Do(t, func() { must.OK(t, initialize(dir)) })

	renew(t, dir)
	otheruser.Do(t, func() { must.OK(t, openAndClose(dir)) })

	must.OK(t, os.Chown(filepath.Join(dir, originalFile), 0, 0))
	otheruser.Do(t, func() {
		if err := openAndClose(dir); !errors.Is(err, os.ErrPermission) {
			t.Errorf("got %v, want a permission error", err)
		}
	})
}
