package seqdserver

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

// SnapshotDisk imitates a snapshot of the block device that holds the data directory dir. It writes a copy to the new
// directory snapshot. The copy lacks the file "original", so a server cannot tell that it is one, and starts from it.
func SnapshotDisk(dir, snapshot string) error {
	if err := errors.Join(os.CopyFS(snapshot, os.DirFS(dir)), os.Chmod(snapshot, 0o700)); err != nil {
		return err
	}
	return os.Remove(filepath.Join(snapshot, "original"))
}

// ProbeCopyCheck returns an error if seqd cannot detect the copy of a temporary directory, because it records no birth
// time there.
func ProbeCopyCheck(tb testing.TB) error {
	dir := tb.TempDir()
	RunForTest(tb, "init", "--data-dir", dir)
	text, err := os.ReadFile(filepath.Join(dir, "original"))
	must.OK(tb, err)
	if len(strings.Fields(string(text))) > 2 { // The time follows the IDs of the cluster and the node.
		return nil
	}

	return fmt.Errorf("the file system of %s has no birth times", dir)
}
