// Package otheruser lets tests open sockets as a different OS user.
package otheruser

import (
	"fmt"
	"os"
	"runtime"
	"testing"

	"seqd/protocol/loopback"
)

// Nobody is the UID of the user "nobody", which Do impersonates.
const Nobody loopback.User = 65534

// Do runs f as the user "nobody". Files and sockets that f opens on the calling goroutine belong to that user. Do
// skips the test if the process cannot switch users.
func Do(tb testing.TB, f func()) {
	tb.Helper()
	if os.Getuid() != 0 || !supported {
		why := "switching to another user requires root on Linux"
		fmt.Fprintf(os.Stderr, "\n*** %s SKIPPED: %s ***\n\n", tb.Name(), why)
		tb.Skip(why)
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	become(tb, Nobody)
	defer become(tb, loopback.Root)
	f()
}
