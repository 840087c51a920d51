// Package testenv makes tests independent of the shell that runs them. Importing it removes all environment variables
// except those that the tests read on purpose, and replaces the home directory and the umask. A caller's PGSSLMODE,
// DATABASE_URL, SEQD_LISTEN, proxy or ~/.psqlrc then reaches neither a test nor the programs that it starts.
//
// It lists what stays, because no list of harmful variables could be complete: seqd run, for example, looks for an
// address in every variable.
//
// A test that gives a client an environment of its own must include HOME, or the client finds the real home directory.
//
// The packages that start servers import it. cmd/repocheck names any other package whose tests must do so.
package testenv

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
)

// kept matches the names of the variables that stay.
var kept = regexp.MustCompile(`^(` + strings.Join([]string{
	// Programs need these to start. Without cgo, Go takes the user's name from USER if /etc/passwd lacks it.
	`PATH|PWD|TMPDIR|USER|(DY)?LD_LIBRARY_PATH|JAVA_HOME`,
	// These configure the Go runtime of the tests and their servers.
	`GO(COVERDIR|DEBUG|GC|MAXPROCS|RACE|TRACEBACK)`,
	// The rest are the switches of docs/internals/tests.md, the Makefile and .ci/run.
	`SEQD_(BIN|SEED|SCALE|DEFERRED|BENCH|BEFORE|SCREENSHOTS|FRESH_DEBIAN|ALL_RELEASES|RELEASE_\w*|REQUIRE_\w+)`,
	`SEQD_(POSTGRES_BIN|MYSQL_BIN|STRICT_POSTGRES|WIRE_JUDGE|REGRESS_FILES|PG_\w+|ISOLATION_\w+)`,
	`SIM_(OUT|VERBOSE)|FAULTS|STEPS|ENDPOINT|OPERATOR_PORT|SUITES_SRC`,
}, "|") + `)$`)

// CacheVariable holds the result of CacheDir. It also marks an environment as isolated, so that a test can run its own
// program again with variables of its choice. The name lacks the prefix SEQD_, because seqd warns about such variables.
const CacheVariable = "TESTENV_CACHE"

// caller is the environment with which this process started.
var caller = os.Environ()

func init() {
	if _, isChild := os.LookupEnv(CacheVariable); !isChild {
		isolate()
	}
}

// isolate replaces the environment. It ignores the errors of Setenv and Unsetenv, which only reject invalid names.
func isolate() {
	syscall.Umask(0o022) // Some tests run programs as other users, who must be able to read the files.
	cache, home := makeDirs()

	for _, entry := range caller {
		if name, _, _ := strings.Cut(entry, "="); !Keeps(name) {
			_ = os.Unsetenv(name)
		}
	}

	_ = os.Setenv(CacheVariable, cache)
	_ = os.Setenv("HOME", home)
	_ = os.Setenv("PSQLRC", os.DevNull) // psql 14 and earlier ignore HOME.
}

// makeDirs creates the directory of CacheDir, and the tests' home directory in it.
func makeDirs() (cache, home string) {
	const noHome = "/nonexistent"

	parent, err := os.UserCacheDir()
	if err != nil {
		return "", noHome
	}

	cache = filepath.Join(parent, "seqd-tests")
	home = filepath.Join(cache, "home")
	if err := os.MkdirAll(home, 0o700); err != nil {
		return "", noHome
	}

	return cache, home
}

// Keeps reports whether the tests see the caller's value of a variable.
func Keeps(name string) bool { return kept.MatchString(name) }

// CacheDir returns the directory in which the tests keep files between runs, or "" if the caller has no usable cache
// directory.
func CacheDir() string { return os.Getenv(CacheVariable) }

// Caller returns the environment as it was before the isolation.
func Caller() []string { return slices.Clone(caller) }

// Tool is like exec.Command for go, git and other programs that build or download something. They get the caller's
// environment, because they need its caches, compilers, proxies and credentials.
func Tool(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Env = Caller()
	return cmd
}
