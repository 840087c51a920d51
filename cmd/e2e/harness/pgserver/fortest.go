package pgserver

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/otheruser"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

// Require defers the test to make check, and returns the directory of PostgreSQL 15's programs. If PostgreSQL is not
// installed, Require prints a message and skips the test, or fails it if the variable testskip.Postgres is set to 1.
func Require(tb testing.TB) (bin string) {
	tb.Helper()
	testskip.Slow(tb, testskip.NeedsPostgres)
	otheruser.RequireIfRoot(tb)

	bin, _, err := Find()
	if errors.Is(err, ErrNotFound) {
		Missing(tb)
	}

	must.OK(tb, err)
	return bin
}

// Require18 is Require for PostgreSQL 18, which the variable testskip.Clients makes mandatory.
func Require18(tb testing.TB) (bin string) {
	tb.Helper()
	bin, err := Find18(rootForTest(tb))
	if err != nil {
		testskip.Missing(tb, testskip.Clients, err)
	}
	return bin
}

// OthersForTest defers the test to make check, and returns the result of Others.
func OthersForTest(tb testing.TB) map[string]string { return Others(rootForTest(tb)) }

func rootForTest(tb testing.TB) string {
	tb.Helper()
	testskip.Slow(tb, testskip.NeedsPostgres)
	otheruser.RequireIfRoot(tb)
	module, err := findInRepository("go.mod")
	must.OK(tb, err)
	return filepath.Dir(module)
}

// Missing skips or fails a test that cannot run without PostgreSQL; see Require.
func Missing(tb testing.TB) {
	tb.Helper()
	testskip.Missing(tb, testskip.Postgres, ErrNotFound)
}

// Program calls Require, and returns the path of a client program such as psql. It prefers the program next to the
// server, because the one on Debian's PATH is a wrapper that is slow to start.
func Program(tb testing.TB, name string) string {
	tb.Helper()

	path, err := exec.LookPath(filepath.Join(Require(tb), name))
	if err != nil {
		path, err = exec.LookPath(name)
	}
	if err != nil {
		testskip.Missing(tb, testskip.Postgres, err)
	}

	return path
}

// Run runs a client program with the given input, and returns its output and error output. An error includes them too.
func Run(tb testing.TB, input, program string, args ...string) (string, error) {
	tb.Helper()

	cmd := exec.CommandContext(tb.Context(), Program(tb, program), args...)
	cmd.Stdin = strings.NewReader(input)

	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", program, err, out)
	}

	return string(out), err
}

// Dump runs pg_dump, and returns the script. Warnings go to the test's log, because they would break the script.
func Dump(tb testing.TB, args ...string) string {
	tb.Helper()
	cmd := exec.CommandContext(tb.Context(), Program(tb, "pg_dump"), args...)
	cmd.Stderr = tb.Output()
	script, err := cmd.Output()
	must.OK(tb, err)
	return string(script)
}

// ForTest calls Require, and starts a server that stops when the test ends.
func ForTest(tb testing.TB, opts Options) *Server {
	tb.Helper()
	testskip.Slow(tb, testskip.NeedsPostgres)
	otheruser.RequireIfRoot(tb)

	if opts.Bin == "" {
		opts.Bin = Require(tb)
	}

	s, err := Start(opts)
	must.OK(tb, err)
	tb.Cleanup(func() { _ = s.Close() })
	return s
}

// Shared returns a function that calls Require and gives the same server to all tests of a package. The first call
// starts the server, and seqdserver.Main stops it.
func Shared(opts Options) func(testing.TB) *Server {
	get := seqdserver.Shared(func() (*Server, error) { return Start(opts) })
	return func(tb testing.TB) *Server {
		tb.Helper()
		Require(tb)
		return get(tb)
	}
}
