// Package otheruser lets tests act as a different OS user, and skips them if the process lacks the privileges.
package otheruser

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"runtime"
	"strconv"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/protocol/loopback"
)

// Nobody is the UID of the user "nobody", which Do impersonates.
const Nobody loopback.User = 65534

// Require skips the test unless the process can run programs as other users, signal them, and manage their files.
func Require(tb testing.TB) {
	tb.Helper()

	if os.Geteuid() != 0 {
		testskip.Missing(tb, testskip.Root, errors.New("only root can act as another user"))
	}
	if err := checkRoot(); err != nil {
		testskip.Missing(tb, testskip.Root, fmt.Errorf("root cannot act as another user: %w", err))
	}
}

// RequireIfRoot calls Require if the process runs as root. It is for tests of programs that refuse to run as root.
func RequireIfRoot(tb testing.TB) {
	tb.Helper()
	if os.Geteuid() == 0 {
		Require(tb)
	}
}

// Current returns the account of this process. It skips the test if there is none, as under docker run --user.
func Current(tb testing.TB) *user.User {
	tb.Helper()

	self, err := user.Current()
	if err == nil {
		// Without an account, user.Current takes the name from $USER.
		self, err = user.Lookup(self.Username)
	}
	if err != nil || self.Uid != strconv.Itoa(os.Getuid()) {
		testskip.Missing(tb, testskip.Root, fmt.Errorf("user %d has no account", os.Getuid()))
	}

	return self
}

// Do runs f as the user "nobody". Files and sockets that f opens on the calling goroutine belong to that user. Do
// skips the test if the process cannot switch users.
func Do(tb testing.TB, f func()) {
	tb.Helper()

	if !supported {
		testskip.Missing(tb, testskip.Root, errors.New("only Linux can switch the user of one thread"))
	}
	Require(tb)

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	become(tb, Nobody)
	defer become(tb, loopback.Root)
	f()
}
