package interrupt

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"testing"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
)

var errStop = sqlstate.New(sqlstate.QueryCanceled, "stop")

func await(t *testing.T, what string, done <-chan struct{}) {
	t.Helper()
	select {
	case <-done:
	case <-time.After(time.Minute):
		t.Fatalf("timed out waiting for %s", what)
	}
}

// TestInterrupt checks that a cancel request affects only the statement that is running when it arrives.
func TestInterrupt(t *testing.T) {
	c := new(Context)
	expect := func(when string, want *sqlstate.Error) {
		t.Helper()

		if got := c.Pending(); got != want {
			t.Errorf("%s: pending %v, want %v", when, got, want)
		}

		err := context.Cause(c)
		if want != nil && (!errors.Is(err, context.Canceled) || sqlstate.From(err).Message != want.Message) {
			t.Errorf("%s: the cause is %v, want %v", when, err, want)
		}

		select {
		case <-c.Done():
			if want == nil {
				t.Errorf("%s: done", when)
			}
		default:
			if want != nil {
				t.Errorf("%s: Done is not closed, want it closed", when)
			}
		}
	}

	c.Cancel(errStop)
	expect("before anything", nil)
	c.Begin()
	expect("running", nil)
	c.Cancel(errStop)
	expect("canceled", errStop)
	c.End()
	expect("over, to be told", errStop)
	c.Cancel(errStop)
	c.Begin()
	expect("the next", nil)
	waiting := c.Done()
	c.Cancel(errStop)
	await(t, "the cancellation", waiting)
	c.Begin() // Start the next statement without calling End.
	expect("the one after that", nil)
	stop := c.CancelAfter(0, errStop)
	await(t, "the timer", c.Done())
	stop()
	expect("taken back", nil)
	c.Cancel(errStop)
	c.ClearCancel()
	expect("cleared", nil)
	last := sqlstate.Fatalf(sqlstate.AdminShutdown, "the end")
	c.Cancel(errStop)
	c.Terminate(last)
	c.ClearCancel()
	expect("terminated", last)
	c.End()
	c.Begin()
	expect("terminated for good", last)

	if c.Terminated() != last {
		t.Error("not terminated")
	}
}

// TestInterruptRace checks that a concurrent cancel request affects only a statement that was running during the
// call of Cancel.
func TestInterruptRace(t *testing.T) {
	c := new(Context)
	var canceling sync.WaitGroup
	stop := make(chan struct{})

	canceling.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
				c.Cancel(errStop)
				runtime.Gosched() // On one core, each wait below would otherwise last until this loop is preempted.
			}
		}
	})

	seen := 0
	for n := range 3000 {
		c.Begin()
		if n%3 == 0 {
			await(t, "the goroutine above to cancel the statement", c.Done())
			if c.Pending() == nil {
				t.Fatal("Done is closed, but no cause is pending")
			}
			seen++
		}

		c.End()
	}

	close(stop)
	canceling.Wait()
	c.Begin()

	if c.Pending() != nil {
		t.Error("an interrupt is pending for a statement that was not canceled")
	}
	if seen == 0 {
		t.Error("nothing was canceled")
	}
}

// TestShed checks that a lack of memory cancels a statement, closes an idle session, and never interrupts a commit.
func TestShed(t *testing.T) {
	short := sqlstate.New(sqlstate.OutOfMemory, "out of memory")
	c := new(Context)
	c.Begin()

	if cause := c.BeginCommit(); cause != nil {
		t.Fatal(cause)
	}
	if got := c.Shed(short, true); got != budget.Spared || c.Pending() != nil {
		t.Errorf("during a commit: outcome %v, pending %v", got, c.Pending())
	}

	c.EndCommit()
	if got := c.Shed(short, false); got != budget.Canceled || c.Terminated() != nil {
		t.Errorf("during a statement: outcome %v, terminated by %v", got, c.Terminated())
	}
	if cause := c.BeginCommit(); cause != short {
		t.Errorf("BeginCommit after Shed returned %v, want %v", cause, short)
	}

	c.End()
	if got := c.Shed(short, false); got != budget.Terminated || c.Terminated().Severity != sqlstate.SeverityFatal {
		t.Errorf("between statements: outcome %v, terminated by %v", got, c.Terminated())
	}
}

// TestWake checks that a parked statement is woken whether it is canceled before or after it parks.
func TestWake(t *testing.T) {
	c := new(Context)
	woken := 0
	wake := func() { woken++ }
	c.Begin()
	c.SetWake(wake)
	c.Cancel(errStop)
	c.SetWake(nil)
	c.SetWake(wake)

	if woken != 2 {
		t.Errorf("woken %d times, want 2", woken)
	}

	c.Begin()
	c.SetWake(wake)
	if woken != 2 {
		t.Error("the next statement was woken")
	}
}

// TestDrain checks that draining stops no statement, and outlasts a cancellation.
func TestDrain(t *testing.T) {
	c := new(Context)
	c.Begin()
	c.Drain()

	if cause := c.Pending(); cause != nil {
		t.Errorf("pending %v", cause)
	}

	c.Cancel(errStop)
	c.Begin()
	if !c.Draining() {
		t.Error("not draining")
	}
}
