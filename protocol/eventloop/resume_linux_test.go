package eventloop

import (
	"sync"
	"testing"
	"time"
)

// Every resumed connection must be served, even if more are resumed than fit in a round.
func TestResume(t *testing.T) {
	var served sync.WaitGroup
	var list []*Conn
	for range resumedMax + eventsMax {
		_, c := pair(t)
		list = append(list, c)
		served.Add(1)

		if !c.Suspend(func() {
			if !c.drained {
				t.Error("Resume causes a useless read")
			}
			c.Release()
			served.Done()
		}) {
			t.Fatal("a silent connection was not suspended")
		}
	}

	resumed.Lock() // Fill the queue before a poller can take from it.
	resumed.conns = append(resumed.conns, list[1:]...)
	resumed.Unlock()

	signalResumed()
	list[0].Resume()
	served.Wait()
}

// A call of Resume must not be lost if it comes before Suspend.
func TestResumeBeforeSuspend(t *testing.T) {
	_, c := pair(t)
	defer c.Release()

	c.Resume()
	for c.state.Load() != notified {
		time.Sleep(time.Millisecond)
	}

	if c.Suspend(func() { t.Error("the connection was served") }) {
		t.Error("the connection was suspended")
	}
}
