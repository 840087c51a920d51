// Package testskip is the only way for a test to skip work, so that no skip goes unnoticed. Each test declares here
// which runs leave it out, and gets its seed and its size here. Nothing else selects tests by name.
//
// make test and a plain go test run the quick tier. With -run, SEQD_SCALE or a test's own flag such as -rewrite, go
// test runs the full tier, unless it also has -short.
//
// In the quick tier, Slow and Shortened defer work to make check: they add the test to a list, which make test
// summarizes and make check then runs in full. Missing handles a test that cannot run on this machine at all, OnRequest
// one that only another make target runs, and Sequential one that the race detector omits.
//
// Two environment variables apply to all tests. SEQD_SEED is the first seed of the random tests, and SEQD_SCALE
// multiplies the number of its rounds. To stay within its time limit, CI sets SEQD_SCALE=sample, which selects fewer
// rounds and cases. SEQD_SCALE=full runs them all.
package testskip

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
)

// Reason says why make test leaves a test, or a part of it, to make check.
type Reason string

// The summary of make test counts the deferred tests by these reasons.
const (
	NeedsPostgres Reason = "run PostgreSQL or its client programs"
	NeedsProgram  Reason = "run other drivers, tools or a browser"
	NeedsRoot     Reason = "need root, for network faults, small disks or packages"
	NeedsRelease  Reason = "build an earlier release"
	MoreCases     Reason = "repeat with more seeds, more cases or larger data"
	TakesLong     Reason = "wait for real timeouts or generate heavy load"

	unavailable Reason = "cannot run on this machine; make check says why"
	onRequest   Reason = "run only on request; make check names the command"

	// NotSampled is the only reason for which a sample does not run the test again.
	NotSampled Reason = "have larger forms, which this sample leaves to SEQD_SCALE=full"
)

// DeferredEnv is the environment variable that names the list of deferred tests. Each line of the list has a package
// directory, a top-level test and a Reason, separated by tabs.
const DeferredEnv = "SEQD_DEFERRED"

// quick reports whether a test runs in the quick tier. A benchmark runs only on request, so only -short shortens it.
func quick(tb testing.TB) bool {
	_, isBenchmark := tb.(*testing.B)
	asksForMore := isBenchmark || flagAsksForMore() || os.Getenv(ScaleEnv) != ""
	return testing.Short() || !asksForMore
}

// flagAsksForMore reports whether the test program has -run, or a flag of its own such as -rewrite.
func flagAsksForMore() (found bool) {
	flag.Visit(func(f *flag.Flag) {
		selects := f.Name == "test.run" || !strings.HasPrefix(f.Name, "test.")
		if selects && f.Value.String() != f.DefValue {
			found = true
		}
	})

	return found
}

// Slow skips the test in the quick tier, and defers it to make check.
func Slow(tb testing.TB, why Reason) {
	tb.Helper()
	if Shortened(tb, why) {
		tb.Skipf("make check runs the tests that %s", why)
	}
}

// Shortened reports whether the test must run in its short form. If so, make check runs the whole top-level test again
// in its full form.
func Shortened(tb testing.TB, why Reason) bool {
	tb.Helper()

	if !quick(tb) {
		return false
	}

	if list := os.Getenv(DeferredEnv); list != "" {
		test, _, _ := strings.Cut(tb.Name(), "/")
		if err := appendLine(list, fmt.Sprintf("%s\t%s\t%s\n", packageDir, test, why)); err != nil {
			tb.Fatalf("cannot defer the test to make check: %v", err)
		}
	}

	return true
}

// OnRequest skips the test unless it was requested. command is the one that runs it.
func OnRequest(tb testing.TB, requested bool, command string) {
	tb.Helper()
	if !requested {
		Shortened(tb, onRequest)
		fmt.Printf("%s runs only with %s\n", tb.Name(), command)
		tb.SkipNow()
	}
}

// Sequential skips the test under the race detector, which makes it ten times slower. It is for a long test that adds
// no concurrency of its own: its sessions take turns, it explores a model, or it opens many variants of a file.
func Sequential(tb testing.TB) {
	tb.Helper()
	if Race {
		announce(tb, "race", "is left out, because it is sequential")
		tb.SkipNow()
	}
}

// announce prints once, for each top-level test, what a kind of run leaves out.
func announce(tb testing.TB, run, what string) {
	test, _, _ := strings.Cut(tb.Name(), "/")
	line := fmt.Sprintf("%s: %s %s", run, test, what)
	if _, seen := announced.LoadOrStore(line, true); !seen {
		fmt.Println(line)
	}
}

// announced holds the lines that announce has printed.
var announced sync.Map

// packageDir is read at startup, because a test can change the working directory.
var packageDir, _ = os.Getwd()

// appendLine adds a line with one write, so that the lines of concurrent test processes do not mix.
func appendLine(path, line string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	if _, err := f.WriteString(line); err != nil {
		_ = f.Close()
		return err
	}

	return f.Close()
}

// Setting one of these environment variables to 1 makes a missing dependency a failure. CI sets all but IOURing,
// which container engines lack by default.
const (
	Postgres = "SEQD_REQUIRE_POSTGRES" // PostgreSQL 15
	MariaDB  = "SEQD_REQUIRE_MARIADB"  // the server of MariaDB
	Clients  = "SEQD_REQUIRE_CLIENTS"  // drivers, tools, a browser
	Root     = "SEQD_REQUIRE_ROOT"     // setpriv, and permission to run programs as other users
	History  = "SEQD_REQUIRE_HISTORY"  // the Git history, from which earlier releases are built
	Seccomp  = "SEQD_REQUIRE_SECCOMP"  // a kernel that lets a process intercept its own system calls
	Sockets  = "SEQD_REQUIRE_SOCKETS"  // a kernel that reveals the owner and the network namespace of a socket
	IOURing  = "SEQD_REQUIRE_IO_URING" // a kernel that allows io_uring
	IPv6     = "SEQD_REQUIRE_IPV6"     // the address ::1
	Btime    = "SEQD_REQUIRE_BTIME"    // a file system that keeps the time at which a file was created
)

// Missing skips a test that cannot run, or fails it if the environment variable is set to 1. why describes the missing
// dependency.
func Missing(tb testing.TB, variable string, why error) {
	tb.Helper()

	if os.Getenv(variable) == "1" {
		tb.Fatal(why)
	}

	Shortened(tb, unavailable) // make test hides the output of packages that pass.
	fmt.Fprintf(os.Stderr, "\n*** %s SKIPPED: %v; set %s=1 to make this a failure ***\n\n", tb.Name(), why, variable)
	tb.Skip(why)
}
