package session

import (
	"context"
	"errors"
	"sync"
	"testing"

	"seqd/protocol/sqlstate"
)

var errStop = sqlstate.New(sqlstate.QueryCanceled, "stop")

// TestInterrupt checks that a cancel request affects only the statement that is running when it arrives.
func TestInterrupt(t *testing.T) {
	i := new(interrupt)
	expect := func(when string, want *sqlstate.Error) {
		t.Helper()
		if got := i.pending(); got != want {
			t.Errorf("%s: pending %v, want %v", when, got, want)
		}
		if err := context.Cause(i); want != nil && (!errors.Is(err, context.Canceled) || sqlstate.From(err).Message != want.Message) {
			t.Errorf("%s: the cause is %v, want %v", when, err, want)
		}
		select {
		case <-i.Done():
			if want == nil {
				t.Errorf("%s: done", when)
			}
		default:
			if want != nil {
				t.Errorf("%s: Done is not closed, want it closed", when)
			}
		}
	}
	i.cancel(errStop)
	expect("before anything", nil)
	i.begin()
	expect("running", nil)
	i.cancel(errStop)
	expect("canceled", errStop)
	i.end()
	expect("over, to be told", errStop)
	i.cancel(errStop)
	i.begin()
	expect("the next", nil)
	waiting := i.Done()
	i.cancel(errStop)
	await(t, "the cancellation", waiting)
	i.begin() // Start the next statement without calling end.
	expect("the one after that", nil)
	stop := i.cancelAfter(0, errStop)
	await(t, "the timer", i.Done())
	stop()
	expect("taken back", nil)
	last := sqlstate.Fatalf(sqlstate.AdminShutdown, "the end")
	i.cancel(errStop)
	i.terminate(last)
	expect("terminated", last)
	i.end()
	i.begin()
	expect("terminated for good", last)
	if i.terminated() != last {
		t.Error("not terminated")
	}
}

// TestInterruptRace checks that a concurrent cancel request affects only a statement that was running during the
// call of cancel.
func TestInterruptRace(t *testing.T) {
	i := new(interrupt)
	var canceling sync.WaitGroup
	stop := make(chan struct{})
	canceling.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
				i.cancel(errStop)
			}
		}
	})
	seen := 0
	for n := range 3000 {
		i.begin()
		if n%3 == 0 {
			await(t, "the goroutine above to cancel the statement", i.Done())
			if i.pending() == nil {
				t.Fatal("Done is closed, but no cause is pending")
			}
			seen++
		}
		i.end()
	}
	close(stop)
	canceling.Wait()
	i.begin()
	if i.pending() != nil {
		t.Error("an interrupt is pending for a statement that was not canceled")
	}
	if seen == 0 {
		t.Error("nothing was canceled")
	}
}
