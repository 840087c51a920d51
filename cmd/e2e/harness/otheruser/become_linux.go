package otheruser

import (
	"testing"

	"golang.org/x/sys/unix"

	"seqd/protocol/loopback"
)

const supported = true

// become sets this thread's file system UID, so that the files and sockets that it opens belong to u.
func become(tb testing.TB, u loopback.User) {
	tb.Helper()

	if _, err := unix.SetfsuidRetUid(int(u)); err != nil {
		tb.Fatal(err)
	}
	if now, err := unix.SetfsuidRetUid(-1); err != nil || now != int(u) {
		tb.Fatalf("setfsuid had no effect: the file system user ID is %d, want %d (%v)", now, u, err)
	}
}
