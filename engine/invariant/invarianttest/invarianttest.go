// Package invarianttest tests code that breaks an invariant. Such code ends its process, so it runs in a child process.
package invarianttest

import (
	"context"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"seqd/engine/invariant"
)

// childVariable is the environment variable that tells a child process which test is to break the invariant.
const childVariable = "SEQD_BREAK_INVARIANT"

// Stops checks that f stops the process because rule is broken, and returns the details of the message. It runs the
// calling test again in a child process, and only the child calls f. A test or subtest can call Stops only once, and
// not inside a synctest bubble. The test fails if f returns, so f should end with the call that must not answer.
func Stops(t *testing.T, rule invariant.Rule, f func()) (details string) {
	t.Helper()

	if os.Getenv(childVariable) == t.Name() {
		f()
		t.Fatal("the process was not stopped")
	}

	levels := strings.Split(t.Name(), "/")
	for i, name := range levels {
		levels[i] = "^" + regexp.QuoteMeta(name) + "$"
	}

	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()

	child := exec.CommandContext(ctx, os.Args[0], "-test.run="+strings.Join(levels, "/"))
	child.Env = append(os.Environ(), childVariable+"="+t.Name())
	output, err := child.CombinedOutput()

	_, details, found := strings.Cut(string(output), "seqd: broken invariant: "+string(rule)+": ")
	if !found || child.ProcessState.ExitCode() != invariant.ExitStatus {
		t.Fatalf("want a stop for the invariant %q, got %v:\n%s", rule, err, output)
	}

	details, _, _ = strings.Cut(details, "\n")
	return details
}
