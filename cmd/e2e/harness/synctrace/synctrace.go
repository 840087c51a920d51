// Package synctrace tests that code syncs the right files at the right time, and that it reports a failed sync.
//
// It intercepts the system calls fsync and fdatasync, so it also sees the syncs of libraries, and works on tmpfs. It
// requires Linux 5.0, but neither root nor another program. It does not see the syncs of other goroutines.
//
// A trace has a line for each sync. The line begins with the files that were created (+), changed (~) or removed (-)
// since the previous sync, in alphabetical order. Changes after the last sync are on a line of their own. Paths are
// relative to the traced directory, and N stands for any number in them. This is the trace of an atomic replacement:
//
//	+file.tmp sync file.tmp
//	~file -file.tmp sync .
package synctrace

import (
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

// Check compares the trace of an operation with want. It then repeats the operation once for each sync, makes that sync
// fail, and expects the operation to return the error. Before each run, it calls prepare with a new directory.
func Check(t *testing.T, want string, prepare func(dir string) (operation func() error)) {
	t.Helper()

	dir := t.TempDir()
	Expect(t, dir, want, prepare(dir))

	for n := 1; n <= strings.Count(want, "sync "); n++ {
		dir := t.TempDir()
		// Some libraries keep only the text of an error.
		trace, err := Run(t, dir, n, prepare(dir))
		if err == nil || !strings.Contains(err.Error(), syscall.EIO.Error()) {
			t.Errorf("sync number %d failed, but the operation returned %v:\n%s", n, err, trace)
		}
	}
}

// Expect runs an operation, which must succeed and have the given trace. Indentation is ignored.
func Expect(t *testing.T, dir, want string, operation func() error) {
	t.Helper()

	got, err := Run(t, dir, 0, operation)
	must.OK(t, err)

	want = strings.TrimSpace(strings.ReplaceAll(want, "\t", ""))
	if got != want {
		t.Fatalf("the syncs differ; got:\n%s\nwant:\n%s", got, want)
	}
}

var number = regexp.MustCompile(`\b\d+\b`)

// Run returns the trace and the result of an operation. The sync with the number fail, counted from 1, returns EIO.
// Syncs above the parent of dir are ignored. The operation runs on another goroutine, so it must not call t.Fatal.
func Run(t *testing.T, dir string, fail int, operation func() error) (trace string, err error) {
	t.Helper()

	dir, err = filepath.EvalSymlinks(dir)
	must.OK(t, err)
	var lines []string
	before := scan(t, dir)

	record := func(words ...string) {
		after := scan(t, dir)
		lines = append(lines, strings.Join(append(changes(before, after), words...), " "))
		before = after
	}

	err = intercept(t, operation, func(path string) syscall.Errno {
		name, err := filepath.Rel(dir, path)
		must.OK(t, err)
		if strings.HasPrefix(name, "../") {
			return 0
		}

		record("sync", name)
		if len(lines) == fail {
			return syscall.EIO
		}

		return 0
	})

	record()
	return number.ReplaceAllString(strings.TrimSpace(strings.Join(lines, "\n")), "N"), err
}

// scan returns a checksum for each file below dir, and 0 for each directory.
func scan(t *testing.T, dir string) map[string]uint32 {
	sums := map[string]uint32{}
	tree := os.DirFS(dir)
	must.OK(t, fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		var content []byte
		if err == nil && entry.Type().IsRegular() {
			content, err = fs.ReadFile(tree, name)
		}
		sums[name] = crc32.ChecksumIEEE(content)
		return err
	}))

	return sums
}

// changes compares two scans. It omits the contents of a directory that was created or removed.
func changes(before, after map[string]uint32) (list []string) {
	all := maps.Clone(before)
	maps.Copy(all, after)

	for _, name := range slices.Sorted(maps.Keys(all)) {
		_, existed := before[name]
		_, exists := after[name]
		_, dirExisted := before[filepath.Dir(name)]
		_, dirExists := after[filepath.Dir(name)]
		switch {
		case !existed && dirExisted:
			list = append(list, "+"+name)
		case !exists && dirExists:
			list = append(list, "-"+name)
		case existed && exists && before[name] != after[name]:
			list = append(list, "~"+name)
		}
	}

	return list
}
