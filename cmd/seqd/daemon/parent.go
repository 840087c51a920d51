package daemon

import (
	"os"
	"syscall"
	"time"
)

const (
	// parentPoll is how often a temporary server checks whether its parent is still running.
	parentPoll = 100 * time.Millisecond
	// orphanTimeout limits the shutdown after that. The server has nothing to save, and only removes its Unix sockets.
	orphanTimeout = 2 * time.Second
)

// exitWithParent stops this process once the given process is no longer its parent, which means that it has exited.
//
// This works on every platform. A pipe from the parent would too, but it would replace a descriptor that the user may
// have opened for the server, as in --init /dev/fd/3.
func exitWithParent(pid int) {
	for os.Getppid() == pid {
		time.Sleep(parentPoll)
	}

	_ = syscall.Kill(os.Getpid(), syscall.SIGTERM) // A process can always signal itself.
	time.Sleep(orphanTimeout)
	os.Exit(1)
}
