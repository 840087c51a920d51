package main

import (
	"context"
	"errors"
	"fmt"
	"os"
)

// withOwnTempDir calls f with TMPDIR set to a new directory in parent.
//
// If ctx has ended, it then deletes the directory, because interrupted tests and compilers do not delete their files.
// Otherwise it deletes the directory only if it is empty, so that the files which failed tests have saved remain.
func withOwnTempDir(ctx context.Context, parent string, f func() error) error {
	dir, err := os.MkdirTemp(parent, "")
	if err != nil {
		return fmt.Errorf("cannot create a directory for the tests; set TMPDIR to another one: %w", err)
	}

	// Some tests run programs as other users.
	err = errors.Join(os.Chmod(dir, os.ModeSticky|0o777), os.Setenv("TMPDIR", dir))
	if err == nil {
		err = f()
	}

	if ctx.Err() != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}

	_ = os.Remove(dir) // This fails if the directory is not empty.
	return err
}
