package storage

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/raftfsm/codec"
)

// TestInterruptedRecovery fails a recovery at each of its renames. Afterward, either the old data directory is
// unchanged, or the node refuses to start and the next recovery completes the first.
func TestInterruptedRecovery(t *testing.T) {
	testskip.Sequential(t)

	defer func() { rename = os.Rename }()

	used, _ := usedDataDir(t)
	r := run(t, used, tailFormat)
	r.add(2)
	used = r.crashed()
	old, err := read(t, used)
	must.OK(t, err)

	replace := func(dir string) (recovered []byte, err error) {
		s, err := OpenStopped(dir)
		must.OK(t, err)
		defer s.Close()
		id := NewIdentity(s.Identity.Node)
		seed := Seed{
			Header:  codec.Header{Index: 600, Term: 2, Cluster: id.Cluster},
			Store:   engine.NewStore(),
			Cluster: &codec.Cluster{Format: engine.NewestFormat},
		}
		var b bytes.Buffer
		must.OK(t, codec.WriteSnapshot(&b, seed.Header, seed.Store, seed.Cluster))
		return b.Bytes(), s.Replace(id, seed)
	}

	for at := 0; ; at++ {
		dir := copyDataDir(t, used)
		n := 0
		rename = func(from, to string) error {
			n++
			if n > at {
				return errors.New("broken off")
			}
			return os.Rename(from, to)
		}

		recovered, err := replace(dir)
		rename = os.Rename

		switch {
		case err == nil:
			wantState(t, dir, Config{}, recovered)
			if at < 7 {
				t.Errorf("the recovery made only %d renames, want at least 7", at)
			}
			if kept, _ := filepath.Glob(filepath.Join(dir, beforeRecovery("*"), tailFile)); len(kept) != 1 {
				t.Error("the tail file was not kept with the old log file")
			}
			return
		case at == 0:
			wantState(t, dir, Config{}, old)
		default:
			wantRefusal(t, dir, Config{}, "run `seqd cluster recover` again")
			if state, err := read(t, dir); err != nil || !bytes.Equal(state, recovered) {
				t.Errorf("a recovery that was interrupted at rename %d was completed with a different state or an error: %v", at, err)
			}
		}

		recovered, err = replace(dir)
		must.OK(t, err)
		wantState(t, dir, Config{}, recovered)
	}
}

func TestNothingToRecover(t *testing.T) {
	wantError := func(what, dir, message string) {
		t.Helper()
		if _, err := OpenStopped(dir); err == nil || !strings.Contains(err.Error(), message) {
			t.Errorf("OpenStopped of %s returned %v, want %q", what, err, message)
		}
	}

	missing := filepath.Join(t.TempDir(), "data")
	wantError("a missing directory", missing, "is not a seqd data directory")
	must.OK(t, os.Symlink(missing, missing)) // This fails if OpenStopped has created the directory.

	// An unreadable directory, such as another user's, may well be a data directory.
	if _, err := OpenStopped(missing); err == nil || strings.Contains(err.Error(), "is not a seqd data directory") {
		t.Errorf("OpenStopped of a symlink loop returned %v, want the file system's error", err)
	}

	dir := t.TempDir()
	s, _ := initialized(t, dir)
	wantError("a running node's directory", dir, "in use")
	must.OK(t, errors.Join(s.Close(), os.Truncate(filepath.Join(dir, logFile), 5000)))
	wantError("a damaged directory", dir, "the file is damaged")
}
