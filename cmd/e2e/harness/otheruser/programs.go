package otheruser

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testskip"
)

// Prefix returns the command prefix that runs a program as the given user, who needs no account. Call Share first.
func Prefix(user int) []string {
	id := strconv.Itoa(user)
	return []string{"setpriv", "--reuid", id, "--regid", id, "--clear-groups", "--pdeathsig", "KILL", "--"}
}

// Share returns a temporary directory that every user can read. It holds a copy of a seqd binary, named "seqd", and a
// private directory for each of the given users, named after the user's ID. Share skips the test if it cannot
// use Prefix.
func Share(tb testing.TB, binary string, users ...int) string {
	tb.Helper()

	Require(tb)
	if _, err := exec.LookPath("setpriv"); err != nil {
		testskip.Missing(tb, testskip.Root, err)
	}

	dir, err := os.MkdirTemp("", "seqd-users-")
	must.OK(tb, err)
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	must.OK(tb, os.Chmod(dir, 0o755))

	program, err := os.ReadFile(binary)
	must.OK(tb, err)
	must.OK(tb, os.WriteFile(filepath.Join(dir, "seqd"), program, 0o755))

	for _, u := range users {
		home := filepath.Join(dir, strconv.Itoa(u))
		must.OK(tb, os.Mkdir(home, 0o700))
		must.OK(tb, os.Chown(home, u, u))
	}

	return dir
}
