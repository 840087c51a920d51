// Package testskip handles tests whose external dependencies are missing. Such a test is skipped with a prominent
// message, or fails if the environment requires the dependency.
package testskip

import (
	"fmt"
	"os"
	"testing"
)

// Setting one of these environment variables to 1 makes a missing dependency a failure. CI sets them.
const (
	Postgres = "SEQD_REQUIRE_POSTGRES" // PostgreSQL 15
	Clients  = "SEQD_REQUIRE_CLIENTS"  // drivers, tools, a browser
	Root     = "SEQD_REQUIRE_ROOT"     // setpriv, and permission to run programs as other users
)

// Missing skips a test that cannot run, or fails it if the environment variable is set to 1. why describes the missing
// dependency.
func Missing(tb testing.TB, variable string, why error) {
	tb.Helper()
	if os.Getenv(variable) == "1" {
		tb.Fatal(why)
	}
	fmt.Fprintf(os.Stderr, "\n*** %s SKIPPED: %v; set %s=1 to make this a failure ***\n\n", tb.Name(), why, variable)
	tb.Skip(why)
}
