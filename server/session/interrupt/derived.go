package interrupt

import (
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
)

// This file enforces the rule that no cancelable context is derived from a Context. Package context would call Done on
// other goroutines, which races with the session's output. It would also panic if Err had reverted to nil.
//
// A violation stops a test. A server logs it, and from then on protects its sessions from both effects, at the cost of
// inspecting the call stack in Done and Err. Nothing protects a Context that is itself used on another goroutine.
//
// Value detects the violation, because package context calls it for every derivation. An AfterFunc method would miss
// a parent that is already canceled, or is wrapped by context.WithValue. context.Cause is harmless but asks for the
// same key, so only the call stack distinguishes the two.

// These are prefixes of the names of functions in package context. The tests fail if a release of Go changes them.
const (
	attachesChild = "context.(*cancelCtx).propagateCancel"
	watchesParent = attachesChild + ".func" // The goroutine that waits for Done, and then calls Err.
	detachesChild = "context.removeChild"   // It calls Done on the goroutine that cancels the child.
)

var (
	// derived is set once the rule has been broken in this process. Until then, Done and Err inspect no call stack.
	derived atomic.Bool
	// exitIfDerived is a variable so that a test can check what a server does.
	exitIfDerived = testing.Testing()
)

// derivedMessage reports a violation. Its prefix makes a black-box test fail; see package seqdserver.
const derivedMessage = "BUG: a cancelable context was derived from a session's context"

// checkNotDerived reports the first call of Value that is part of a derivation.
func checkNotDerived() {
	if derived.Load() || !calledFrom(attachesChild) {
		return
	}

	if exitIfDerived {
		// A panic would not do, because a session recovers from it.
		fmt.Fprintf(os.Stderr, "%s\n\n%s", derivedMessage, debug.Stack())
		os.Exit(1)
	}

	if !derived.Swap(true) {
		slog.Error(derivedMessage, "stack", string(debug.Stack()))
	}
}

// calledForChild reports whether package context is calling on behalf of an existing derived context, and therefore
// possibly not on the session's goroutine.
func calledForChild() bool {
	return derived.Load() && (calledFrom(watchesParent) || calledFrom(detachesChild))
}

// calledFrom reports whether the name of one of the nearest callers has the given prefix.
func calledFrom(prefix string) bool {
	var callers [16]uintptr
	n := runtime.Callers(2, callers[:])

	frames := runtime.CallersFrames(callers[:n])
	for {
		frame, more := frames.Next()
		if strings.HasPrefix(frame.Function, prefix) {
			return true
		}
		if !more {
			return false
		}
	}
}
