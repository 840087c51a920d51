package main

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestOwnTempDir(t *testing.T) {
	for name, c := range map[string]struct{ leavesFile, interrupted, remains bool }{
		"a clean run":                  {},
		"a failed test saves a file":   {leavesFile: true, remains: true},
		"an interrupt leaves the data": {leavesFile: true, interrupted: true},
	} {
		t.Run(name, func(t *testing.T) {
			parent := t.TempDir()
			t.Setenv("TMPDIR", parent)
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()

			var dir string
			err := withOwnTempDir(ctx, parent, func() error {
				dir = os.TempDir()
				if c.interrupted {
					interrupt()
				}
				if c.leavesFile {
					return errors.Join(errTestsFailed, os.WriteFile(filepath.Join(dir, "file"), nil, 0o644))
				}
				return nil
			})

			if filepath.Dir(dir) != parent {
				t.Errorf("the temporary directory is %s, want one in %s", dir, parent)
			}
			if errors.Is(err, errTestsFailed) != c.leavesFile {
				t.Errorf("got %v, want the run's own result", err)
			}
			if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) == c.remains {
				t.Errorf("Stat returns %v, but the directory should remain: %v", err, c.remains)
			}
		})
	}
}
