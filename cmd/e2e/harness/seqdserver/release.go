package seqdserver

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testenv"
	"seqd/cmd/e2e/harness/testskip"
)

// ErrNoHistory reports that the source of an earlier release is unavailable, because this checkout lacks the Git
// history.
var ErrNoHistory = errors.New("the sources of the release are not in the history of this clone")

// Release returns the seqd binary of an earlier commit. It is built from the Git history once, and then cached.
func Release(commit string) (string, error) {
	dir, err := Cached("release-"+commit, commit, func(dir string) error {
		return buildRelease(commit, filepath.Join(dir, "seqd"))
	})
	return filepath.Join(dir, "seqd"), err
}

// ReleaseForTest is like Release, but skips or fails the test if it cannot return a binary.
func ReleaseForTest(t *testing.T, commit string) string {
	t.Helper()

	bin, err := Release(commit)
	if errors.Is(err, ErrNoHistory) {
		testskip.Missing(t, testskip.History, err)
	}

	must.OK(t, err)
	return bin
}

func buildRelease(commit, bin string) error {
	top, err := testenv.Tool("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		return fmt.Errorf("%w: git: %w", ErrNoHistory, err)
	}

	sources, err := testenv.Tool("git", "-C", strings.TrimSpace(string(top)), "archive", commit).Output()
	if err != nil {
		return fmt.Errorf("%w: commit %s: %w", ErrNoHistory, commit, err)
	}

	dir, err := os.MkdirTemp("", "seqd-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	unpack := exec.Command("tar", "-x", "-C", dir)
	unpack.Stdin = bytes.NewReader(sources)
	if out, err := unpack.CombinedOutput(); err != nil {
		return fmt.Errorf("tar: %w\n%s", err, out)
	}

	build := testenv.Tool("go", "build", "-trimpath", "-ldflags=-s -w", "-o", bin, "./cmd/seqd")
	build.Dir = dir
	build.Env = append(build.Env, "CGO_ENABLED=0", "GOWORK=off")

	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("go build of %s: %w\n%s", commit, err, out)
	}

	return nil
}
