// Package mount mounts file systems for tests. That needs Linux and CAP_SYS_ADMIN, which root lacks in most containers.
package mount

import (
	"os"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testskip"
)

// TmpfsForTest mounts a tmpfs on dir until the test ends. If that is impossible, the test is skipped.
func TmpfsForTest(tb testing.TB, dir, options string) {
	tb.Helper()

	must.OK(tb, os.MkdirAll(dir, 0o700))
	if err := Tmpfs(dir, options); err != nil {
		testskip.Missing(tb, testskip.Root, err)
	}

	tb.Cleanup(func() { must.OK(tb, Detach(dir)) })
}
