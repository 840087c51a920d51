package storage

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/internal/seams"
	"seqd/raftfsm/node/internal/rafttest"
	"seqd/raftfsm/node/storage/tail"
)

// running is an open data directory to which a test appends.
type running struct {
	*Store
	t      testing.TB
	dir    string
	log    Log
	format uint64
}

func run(t testing.TB, dir string, format uint64) *running {
	t.Helper()

	r := &running{t: t, dir: dir, format: format}
	var err error
	r.Store, err = Open(dir, Config{Format: func() uint64 { return r.format }, Fatal: func(err error) { t.Error(err) }})
	must.OK(t, err)
	t.Cleanup(func() { must.OK(t, r.Close()) })

	r.log, err = r.Log()
	must.OK(t, err)
	return r
}

// add appends entries, one at a time, that each change the state.
func (r *running) add(n int) {
	r.t.Helper()
	for range n {
		last, err := r.log.Entries.LastIndex()
		e := codec.Entry{
			Term:    2,
			Command: &engine.SetVal{ID: sequenceID, State: sequence.State{LastValue: int64(last + 1)}},
		}
		must.OK(r.t, errors.Join(err, r.log.Entries.StoreLog(rafttest.Entry(r.t, last+1, e))))
	}
}

// crashed returns a copy of the directory as a crash would leave it.
func (r *running) crashed() string { return copyDataDir(r.t, r.dir) }

// marks reports which of the two marks that stop older releases a directory has.
func marks(t *testing.T, dir string) (key, version bool) {
	t.Helper()

	s, err := OpenStopped(dir)
	must.OK(t, err)
	s.Close()

	if s.Warning != "" {
		t.Error(s.Warning)
	}

	return s.found.hasTail, s.Identity.Format >= tailVersion
}

func TestTailBeginsWithTheClusterFormat(t *testing.T) {
	dir, _ := usedDataDir(t)
	r := run(t, dir, tailFormat-1)
	r.add(2)

	if key, version := marks(t, r.crashed()); key || version || r.Dir.has(tailFile) {
		t.Error("an older release cannot open the directory, although the cluster has not switched its format")
	}

	r.format = tailFormat
	r.add(1)
	if key, version := marks(t, r.crashed()); !key || !version {
		t.Errorf("the marks for older releases are missing: key %v, version %v", key, version)
	}

	before := r.Written()
	r.add(10)
	if w := r.Written(); w.Commits != before.Commits+10 || w.Syncs != before.Syncs+10 {
		t.Errorf("10 appends changed the counters from %+v to %+v, want one sync each", before, w)
	}
}

// TestHalvesBeginWithTheClusterFormat checks that the previous release can read the directory until the cluster has
// switched its format, and rejects it afterward.
func TestHalvesBeginWithTheClusterFormat(t *testing.T) {
	dir, _ := usedDataDir(t)
	r := run(t, dir, halvesFormat-1)

	divided := func() bool {
		file, err := os.ReadFile(filepath.Join(dir, tailFile))
		must.OK(t, err)
		return file[28] != 0 // The last field of the header.
	}

	version := func() int { return run(t, r.crashed(), 0).Identity.Format }
	r.add(300)
	if divided() || version() != tailVersion {
		t.Errorf("before the switch, the directory has version %d; divided is %v", version(), divided())
	}

	r.format = halvesFormat
	r.add(1)
	if !divided() || version() != halvesVersion {
		t.Errorf("after the switch, the directory has version %d; divided is %v", version(), divided())
	}

	r.add(600)
	must.OK(t, r.Close())
	if last := survey(t, dir).last; last != 1401 {
		t.Errorf("the log ends at entry %d, want 1401", last)
	}
}

// TestTailIsPartOfTheLog compares a crashed directory with one that has the same entries in its log file.
func TestTailIsPartOfTheLog(t *testing.T) {
	plain, _ := usedDataDir(t)
	r := run(t, copyDataDir(t, plain), tailFormat)
	reference := run(t, plain, 0)
	r.add(300)
	reference.add(300)
	want, err := read(t, reference.crashed())
	must.OK(t, err)
	crashed := r.crashed()

	before := fingerprint(t, crashed)
	if state, err := read(t, crashed); err != nil || !bytes.Equal(state, want) || fingerprint(t, crashed) != before {
		t.Errorf("a recovery read a different state, changed the directory, or failed: %v", err)
	}
	if log := run(t, r.crashed(), 0).log; log.Last != 800 || len(log.Sizes) != 650 {
		t.Errorf("the log ends at entry %d and has %d sizes, want 800 and 650", log.Last, len(log.Sizes))
	}

	wantState(t, crashed, Config{}, want)
	must.OK(t, r.Close())
	wantState(t, r.dir, Config{}, want)
}

func TestUnusableTail(t *testing.T) {
	dir, _ := usedDataDir(t)
	file := func(dir, name string) string {
		b, err := os.ReadFile(filepath.Join(dir, name))
		must.OK(t, err)
		return string(b)
	}

	plain := file(dir, logFile)
	r := run(t, dir, tailFormat)
	r.add(1)
	earlier := r.crashed()
	r = run(t, r.crashed(), tailFormat)
	r.add(2)

	const damaged, mismatched = "raft.tail: the file is damaged",
		"raft.tail: the file does not match the rest of the Raft log"
	for _, x := range []struct{ name, content, message string }{
		{tailFile, "", damaged},
		{tailFile, string(make([]byte, 1<<20)), damaged},
		{tailFile, file(earlier, tailFile), mismatched},
		{logFile, file(earlier, logFile), mismatched},
		{logFile, plain, mismatched},
	} {
		c := r.crashed()
		put(t, filepath.Join(c, x.name), x.content)
		wantRefusal(t, c, Config{}, x.message)
	}

	c := r.crashed()
	flip(t, filepath.Join(c, tailFile), 2*tail.BlockSize+60, 1) // The last record.
	wantRefusal(t, c, Config{},
		damaged+": the sector at offset 8192 does not match its checksum; nothing was changed. If this node")
	must.OK(t, os.Remove(filepath.Join(c, tailFile)))
	wantRefusal(t, c, Config{}, "raft.tail: the file is missing")

	if _, err := read(t, c); err == nil {
		t.Error("a recovery silently accepted a directory without its tail")
	}
}

// TestInterruptedTailCreation takes a crash image at each sync of the directory, and lets that sync find the disk full.
func TestInterruptedTailCreation(t *testing.T) {
	used, want := usedDataDir(t)
	sync := syncDir
	defer func() { syncDir = sync }()

	for at := range 3 {
		r := run(t, copyDataDir(t, used), tailFormat)
		n := 0
		image := ""
		syncDir = func(path string) error {
			if path == r.dir {
				n++
				if n == at+1 {
					image = r.crashed()
					return syscall.ENOSPC
				}
			}
			return sync(path)
		}

		r.add(1)
		if key, _ := marks(t, image); key != (at > 0) {
			t.Errorf("at sync %d, the log file has the key: %v; it must be stored after the file's name is durable",
				at, key)
		}

		if at == 0 {
			if r.Dir.has(tailFile) {
				t.Error("the unused file still takes up space")
			}
			put(t, filepath.Join(image, tailFile), "half a file")
		}

		wantState(t, image, Config{}, want)
		r.tailed.skip = 1

		for _, r := range []*running{r, run(t, image, tailFormat)} {
			r.add(2)
			if key, version := marks(t, r.crashed()); !key || !version {
				t.Errorf("the creation was not completed after sync %d: key %v, version %v", at, key, version)
			}
		}
	}
}

// fullBody is a log file that has no room for entries.
type fullBody struct{ seams.Log }

func (fullBody) StoreLogs([]*raft.Log) error { return syscall.ENOSPC }

// TestTailOnFullDisk checks that a node starts, appends and stops although the log file cannot take the tail.
func TestTailOnFullDisk(t *testing.T) {
	dir, _ := usedDataDir(t)
	r := run(t, dir, tailFormat)
	r.add(3)
	dir = r.crashed()
	s, err := Open(dir, Config{Stalled: func(err error) { t.Fatal("the node waits for space:", err) }})
	must.OK(t, err)
	s.tailed.Log.Log = fullBody{s.tailed.Log.Log}
	r = &running{Store: s, t: t}
	r.log, err = s.Log()
	must.OK(t, err)
	r.add(2)
	must.OK(t, s.Close())

	if last := survey(t, dir).last; last != 505 {
		t.Errorf("the log ends at entry %d, want 505", last)
	}
}
