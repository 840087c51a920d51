package seqdserver

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// SnapshotDisk imitates a snapshot of the block device that holds the data directory dir. It writes a copy to the new
// directory snapshot. The copy lacks the file "original", so a server cannot tell that it is one, and starts from it.
func SnapshotDisk(dir, snapshot string) error {
	if err := errors.Join(os.CopyFS(snapshot, os.DirFS(dir)), os.Chmod(snapshot, 0o700)); err != nil {
		return err
	}
	if err := os.Remove(filepath.Join(snapshot, "original")); !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	return nil // Release 1.x writes no such file.
}
