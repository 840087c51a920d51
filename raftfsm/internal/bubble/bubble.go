// Package bubble runs tests of Raft nodes in the virtual time of testing/synctest. Only tests import it.
package bubble

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
)

// Test is like synctest.Test, but lets the goroutines that hashicorp/raft leaks outlive the test. Any other blocked
// goroutine still causes a panic. Test inspects the goroutines of all bubbles, so it must not run in parallel with
// another one.
func Test(t *testing.T, test func(*testing.T)) {
	defer ignoreRaftLeaks()
	synctest.Test(t, test)
}

// ignoreRaftLeaks must be deferred. It recovers from any panic, and panics again if a bubble still has a goroutine that
// the raft library has not leaked.
func ignoreRaftLeaks() {
	p := recover()
	if p == nil {
		return
	}

	stacks := make([]byte, 16<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	for stack := range strings.SplitSeq(string(stacks), "\n\n") {
		header, _, _ := strings.Cut(stack, "\n")
		if strings.Contains(header, "synctest bubble") && !leakedByRaft(stack) {
			panic(fmt.Sprintf("%v\n%s", p, stack))
		}
	}
}

// leakedByRaft reports whether a stack waits for a future that was queued at shutdown, or belongs to an interrupted
// leadership transfer (hashicorp/raft issue 696).
func leakedByRaft(stack string) bool {
	return strings.Contains(stack, "raft.(*deferError).Error") ||
		strings.Contains(stack, "created by github.com/hashicorp/raft.(*Raft).leaderLoop")
}
