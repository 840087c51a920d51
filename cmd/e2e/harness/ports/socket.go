package ports

import (
	"os"
	"testing"
)

// maxTempDir is the length in bytes of the longest TMPDIR that SocketDir uses. A socket's path is limited to 103 bytes
// on macOS, and to 107 on Linux.
const maxTempDir = 56

// SocketDir returns a temporary directory for Unix sockets. The path from TempDir can be too long for them, because it
// contains the test's name.
func SocketDir(tb testing.TB) string {
	tb.Helper()

	parent := os.TempDir()
	if len(parent) > maxTempDir {
		parent = "/tmp"
	}

	dir, err := os.MkdirTemp(parent, "s")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })

	return dir
}
