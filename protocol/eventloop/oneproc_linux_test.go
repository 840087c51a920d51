package eventloop

import (
	"runtime"
	"sync"
	"testing"
	"time"

	"seqd/protocol/oneproc"
)

var startOneProc = sync.OnceFunc(oneproc.Start)

// The event loop must serve connections on one P, and return to all Ps for as long as a handed-off owner runs.
func TestOneProc(t *testing.T) {
	blocked := make(chan struct{})
	release := make(chan struct{})
	work := func(c *Conn, b byte) {
		switch b {
		case 's': // This turn is too long, so the poller goes through the network poller although input may be ready.
			for began := time.Now(); time.Since(began) <= turnMax; {
			}
		case 'b':
			c.HandOff()
			close(blocked)
			<-release
		}
	}

	light, _ := startEcho(t, work)
	heavy, _ := startEcho(t, work)
	t.Setenv("GOMAXPROCS", "")
	startOneProc()
	defer oneproc.Leave()

	// load makes frequent round trips, and reports whether the process has dropped to one P within the given time.
	load := func(span time.Duration) bool {
		for end := time.Now().Add(span); time.Now().Before(end); time.Sleep(time.Millisecond) {
			for range 100 { // One batch makes round trips count as frequent, however slowly this loop runs.
				oneproc.Count(oneproc.Append)
			}
			ask(t, light, 'a')
			if runtime.GOMAXPROCS(0) == 1 {
				return true
			}
		}

		return false
	}
	if !load(time.Minute) {
		t.Fatal("the process kept all Ps")
	}

	for range 10 {
		ask(t, light, 's')
		ask(t, heavy, 'a')
	}

	var asking sync.WaitGroup
	asking.Go(func() { ask(t, heavy, 'b') })
	<-blocked

	if load(200 * time.Millisecond) {
		t.Error("the process has one P while a handed-off owner runs")
	}

	close(release)
	asking.Wait()
	if !load(time.Minute) {
		t.Error("the process kept all Ps after the owner had finished")
	}
}
