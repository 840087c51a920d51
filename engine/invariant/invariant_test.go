package invariant_test

import (
	"os"
	"testing"

	"seqd/engine/invariant"
	"seqd/engine/invariant/invarianttest"
)

// The server recovers from a panic in a session, and reports it as an SQL error. That must not happen here.
func TestNoDeferredFunctionRuns(t *testing.T) {
	details := invarianttest.Stops(t, invariant.NeverBack, func() {
		defer func() {
			_ = recover()
			os.Exit(0)
		}()
		invariant.Broken(invariant.NeverBack, "sequence %s: from %d to %d", "s", 7, 3)
	})
	if want := "sequence s: from 7 to 3"; details != want {
		t.Errorf("details = %q, want %q", details, want)
	}
}
