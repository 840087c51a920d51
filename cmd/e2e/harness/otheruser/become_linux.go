package otheruser

import (
	"errors"
	"os"
	"strings"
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

// checkRoot returns an error if a container withholds the privileges that root needs to act as another user.
func checkRoot() error {
	const needed = 1<<unix.CAP_CHOWN | 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_FOWNER |
		1<<unix.CAP_KILL | 1<<unix.CAP_SETGID | 1<<unix.CAP_SETUID

	var sets [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err != nil {
		return os.NewSyscallError("capget", err)
	}
	if sets[0].Effective&needed != needed {
		return errors.New("it needs the capabilities CHOWN, DAC_OVERRIDE, FOWNER, KILL, SETGID and SETUID")
	}

	// Each line has the first ID inside the namespace, the first ID outside, and the number of IDs.
	ranges, _ := os.ReadFile("/proc/self/uid_map")
	if fields := strings.Fields(string(ranges)); len(fields) == 3 && fields[2] == "1" {
		return errors.New("it is the only user in this user namespace")
	}

	return nil
}
