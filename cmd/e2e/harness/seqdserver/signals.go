package seqdserver

import (
	"os"
	"os/signal"
	"syscall"
)

// If the tests run under nohup or in a script's background, this process ignores SIGHUP or SIGINT. Its children would
// inherit that, and ignore the signals that tests send them. A handler that does nothing has the same effect on this
// process, but is not inherited.
func init() {
	for _, s := range []os.Signal{syscall.SIGHUP, syscall.SIGINT} {
		if signal.Ignored(s) {
			signal.Notify(make(chan os.Signal, 1), s)
		}
	}
}
