package invoices

import (
	"os"
	"path/filepath"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testenv"
	"seqd/cmd/e2e/harness/testskip"
)

// TestCopiedGoExamplesBuild builds a copy of the directory as a user does. The other tests name the files, which makes
// the go command ignore build constraints.
func TestCopiedGoExamplesBuild(t *testing.T) {
	testskip.Slow(t, testskip.NeedsProgram)

	dir := t.TempDir()
	must.OK(t, os.CopyFS(dir, os.DirFS(manual.Path(t, "examples/go"))))
	must.OK(t, os.WriteFile(filepath.Join(dir, "user.go"),
		[]byte("package main\n\nvar _, _ = nextval, Sequence{}\n"), 0o644))
	build := testenv.Tool("go", "build")
	build.Dir = dir

	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}

	_, err := os.Stat(filepath.Join(dir, "invoices"))
	must.OK(t, err)
}
