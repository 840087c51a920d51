package seqdserver

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testenv"
)

// Cached returns a directory that fill has filled, in this run or an earlier one. The key must describe all inputs of
// fill, and callers must not change the result. The directories are in seqd-tests in the user's cache directory, and
// can be deleted at any time between runs.
func Cached(name, key string, fill func(dir string) error) (string, error) {
	root := testenv.CacheDir()
	if root == "" { // Without a cache directory, the result lasts only for this run.
		var err error
		if root, err = os.MkdirTemp("", "seqd-cache-"); err != nil {
			return "", err
		}
		AtExit(func() { _ = os.RemoveAll(root) })
	}

	dir := filepath.Join(root, fmt.Sprintf("%s-%.8x", name, sha256.Sum256([]byte(key))))
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}

	part, err := os.MkdirTemp(root, "incomplete-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(part)

	if err := fill(part); err != nil {
		return "", err
	}
	if err := os.Rename(part, dir); err != nil && !os.IsExist(err) { // Another test may have been faster.
		return "", err
	}

	return dir, nil
}

// UnlessPassed calls check, unless check has returned true for the same key in this run or an earlier one. It avoids
// asking PostgreSQL the same question again. The key must describe all inputs of check, including the build of
// PostgreSQL and the answer that is expected.
func UnlessPassed(tb testing.TB, name, key string, check func() (passed bool)) {
	tb.Helper()

	notPassed := errors.New("not passed")
	_, err := Cached(name, key, func(string) error {
		if !check() {
			return notPassed
		}
		return nil
	})
	if err != notPassed {
		must.OK(tb, err)
	}
}

// ReadSources returns the text of the files that match the patterns, as part of a key. Each pattern must match a file.
func ReadSources(patterns ...string) (string, error) {
	var all []byte
	for _, pattern := range patterns {
		paths, _ := filepath.Glob(pattern) // A malformed pattern matches nothing.
		if len(paths) == 0 {
			return "", fmt.Errorf("no file matches %s", pattern)
		}

		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				return "", err
			}
			all = append(all, text...)
		}
	}

	return string(all), nil
}

// Sources is like ReadSources, but fails the test on an error.
func Sources(tb testing.TB, patterns ...string) string {
	tb.Helper()
	text, err := ReadSources(patterns...)
	must.OK(tb, err)
	return text
}
