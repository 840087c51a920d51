// Package otheruser lets tests open sockets as a different OS user.
package otheruser

import (
	"errors"
	"os"
	"runtime"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/protocol/loopback"
)

// Nobody is the UID of the user "nobody", which Do impersonates.
const Nobody loopback.User = 65534

// Do runs f as the user "nobody". Files and sockets that f opens on the calling goroutine belong to that user. Do
// skips the test if the process cannot switch users.
func Do(tb testing.TB, f func()) {
	tb.Helper()

	if os.Getuid() != 0 || !supported {
		testskip.Missing(tb, testskip.Root, errors.New("switching to another user requires root on Linux"))
	}

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	become(tb, Nobody)
	defer become(tb, loopback.Root)
	f()
}
