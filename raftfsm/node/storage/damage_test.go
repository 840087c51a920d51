package storage

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"seqd/cmd/e2e/harness/seeded"
	"seqd/cmd/e2e/harness/testskip"
)

// rejectedOrIntact opens a damaged data directory. It must either be rejected and left unchanged, or open with the
// correct state.
func rejectedOrIntact(t *testing.T, dir string, want []byte, what string) (refused bool) {
	t.Helper()

	before := fingerprint(t, dir)
	state, err := start(t, dir, Config{})
	if err != nil && fingerprint(t, dir) != before {
		t.Errorf("%s: Open changed the data directory before rejecting it: %v", what, err)
	}
	if err == nil && !bytes.Equal(state, want) {
		t.Errorf("%s: the node opened with a different state", what)
	}

	return err != nil
}

// pageSize is the size in bytes of the pages in a new bolt file. It can be 16 KiB or 64 KiB on arm64.
var pageSize = int64(os.Getpagesize())

func flip(t testing.TB, path string, at int64, mask byte) {
	t.Helper()

	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	b[at] ^= mask
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestDamagedLogFile(t *testing.T) {
	testskip.Sequential(t)
	t.Parallel()

	dir, want := usedDataDir(t)
	wantState(t, copyDataDir(t, dir), Config{}, want)

	info, err := os.Stat(filepath.Join(dir, logFile))
	if err != nil {
		t.Fatal(err)
	}

	rng := seeded.New(t)
	refusals := 0
	runs := testskip.Count(t, 60, 400)
	for i := range runs {
		c := copyDataDir(t, dir)
		at := rng.Int64N(info.Size())
		mask := byte(1) << rng.IntN(8)
		if i < 160 { // Cover every byte of both meta pages.
			at = int64(i%80) + int64(i/80)*pageSize
		}

		flip(t, filepath.Join(c, logFile), at, mask)
		if rejectedOrIntact(t, c, want, "a flipped bit") {
			refusals++
		}
		if err := os.RemoveAll(c); err != nil {
			t.Fatal(err)
		}
	}

	if refusals < runs/10 {
		t.Errorf("only %d of %d damaged files were rejected, want at least a tenth", refusals, runs)
	}

	t.Logf("%d of %d files with a flipped bit were rejected; the others opened with the correct state", refusals, runs)
	file, err := os.ReadFile(filepath.Join(dir, logFile))
	if err != nil {
		t.Fatal(err)
	}

	used := int64(len(bytes.TrimRight(file, "\x00"))) // bolt preallocates space, so half of the file can be unused.
	for _, size := range []int64{0, 1, 100, pageSize, 2 * pageSize, used / 2} {
		c := copyDataDir(t, dir)
		if err := os.Truncate(filepath.Join(c, logFile), size); err != nil {
			t.Fatal(err)
		}
		wantRefusal(t, c, Config{}, "raft.db: the file is damaged")
	}

	c := copyDataDir(t, dir)
	put(t, filepath.Join(c, logFile), string(bytes.Repeat([]byte("garbage!"), 8192)))
	wantRefusal(t, c, Config{},
		"raft.db: the file is damaged: meta page 0 has an invalid magic number; nothing was changed")
}

func TestDamagedSnapshot(t *testing.T) {
	testskip.Sequential(t)
	t.Parallel()

	dir, want := usedDataDir(t)
	names, err := filepath.Glob(filepath.Join(dir, snapshotsDir, "*"))
	if err != nil || len(names) != 1 {
		t.Fatalf("snapshots %v, %v", names, err)
	}

	name := filepath.Base(names[0])
	stride := testskip.Size[int64](t, 25, 5)
	for _, file := range []string{"state.bin", "meta.json"} {
		info, err := os.Stat(filepath.Join(names[0], file))
		if err != nil {
			t.Fatal(err)
		}

		for at := int64(0); at < info.Size(); at += stride {
			c := copyDataDir(t, dir)
			flip(t, filepath.Join(c, snapshotsDir, name, file), at, 1<<(at%7))
			if !rejectedOrIntact(t, c, want, file) && file == "state.bin" {
				t.Errorf("corruption of byte %d of state.bin was not detected", at)
			}
		}
	}

	c := copyDataDir(t, dir)
	if err := os.RemoveAll(filepath.Join(c, snapshotsDir, name)); err != nil {
		t.Fatal(err)
	}

	wantRefusal(t, c, Config{}, "the Raft log begins at entry")
}

func TestMetaPageOfTheNewestWrite(t *testing.T) {
	// On its own, bolt would fall back to the older meta page and lose the last entry.
	dir, _ := usedDataDir(t)
	for page := range int64(2) {
		c := copyDataDir(t, dir)
		flip(t, filepath.Join(c, logFile), page*pageSize+16+56, 1)
		wantRefusal(t, c, Config{}, "does not match its checksum")
	}
}

func FuzzCheckBolt(f *testing.F) {
	dir, _ := usedDataDir(f)
	b, err := os.ReadFile(filepath.Join(dir, logFile))
	if err != nil {
		f.Fatal(err)
	}

	f.Add(uint32(pageSize), []byte{1, 2, 3})
	f.Fuzz(func(t *testing.T, at uint32, damage []byte) {
		c := bytes.Clone(b)
		copy(c[int(at)%len(c):], damage)
		path := filepath.Join(t.TempDir(), logFile)
		put(t, path, string(c))
		_ = checkBolt(path, checkRecord) // Any result is fine, as long as it terminates.
	})
}

// If the last page has a wrong element count, the newest log entries are lost although the file looks valid. That
// must be detected.
func TestPagesThatLostElements(t *testing.T) {
	testskip.Sequential(t)
	t.Parallel()

	dir, want := usedDataDir(t)
	file := filepath.Join(dir, logFile)
	info, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}

	bits := testskip.Size(t, 1, 8)
	for page := int64(2); page < info.Size()/pageSize; page++ {
		for bit := range bits {
			at := page*pageSize + 10
			mask := byte(1) << bit
			flip(t, file, at, mask)
			if state, err := read(t, dir); err == nil && !bytes.Equal(state, want) {
				t.Errorf("page %d, bit %d: the damaged file was read as a different state, want an error", page, bit)
			}
			flip(t, file, at, mask)
		}
	}
}
