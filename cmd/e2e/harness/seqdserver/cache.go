package seqdserver

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
)

// Cached returns a directory that fill has filled, in this run or an earlier one. The key must describe all inputs of
// fill, and callers must not change the result. The directories are in seqd-tests in the user's cache directory, and
// can be deleted at any time between runs.
func Cached(name, key string, fill func(dir string) error) (string, error) {
	root, err := os.UserCacheDir()
	if err == nil {
		root = filepath.Join(root, "seqd-tests")
		err = os.MkdirAll(root, 0o700)
	}
	if err != nil { // Without a cache directory, the result lasts only for this run.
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
