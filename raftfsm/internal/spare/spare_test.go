package spare

import (
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
)

// goroutineID returns the number that a stack trace shows for the calling goroutine.
func goroutineID() string {
	trace := make([]byte, 64)
	return strings.Fields(string(trace[:runtime.Stack(trace, false)]))[1]
}

func TestGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stop := make(chan struct{})
		g := Start(stop)
		run := func() string {
			synctest.Wait()
			id := make(chan string)
			g.Go(func() { id <- goroutineID() })
			return <-id
		}

		first := run()
		if run() != first {
			t.Error("an idle goroutine was not reused")
		}

		synctest.Wait()
		release := make(chan struct{})
		g.Go(func() { <-release })

		if run() == first {
			t.Error("a busy goroutine has run another function")
		}

		close(release)

		close(stop)
		if run() == first {
			t.Error("the goroutine has not exited")
		}
	})
}
