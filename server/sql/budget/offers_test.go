package budget

import (
	"testing"
	"testing/synctest"
	"time"
)

// offerRun runs statements on a virtual clock, on which each offer takes a given time.
type offerRun struct {
	slice *TimeSlice
	takes time.Duration
	count int // Number of offers of the last statement.
}

func testOffers(t *testing.T, test func(*offerRun)) {
	synctest.Test(t, func(*testing.T) {
		time.Sleep(time.Until(epoch) + time.Hour) // The function clock must be positive.

		node := NewNode(1, 1, 2)
		r := &offerRun{slice: node.NewTimeSlice(func() <-chan struct{} { return nil })}
		node.offers.yield = func() {
			r.count++
			time.Sleep(r.takes)
		}

		test(r)
	})
}

// run runs a statement that computes for the given time, and returns how long its offers took.
func (r *offerRun) run(work time.Duration) time.Duration {
	const step = offerInterval / 2

	r.count = 0
	r.slice.Begin()
	for range work / step {
		r.slice.Step()
		time.Sleep(step)
	}

	return time.Duration(r.count) * r.takes
}

func TestSlowStatementOffersItsCore(t *testing.T) {
	testOffers(t, func(r *offerRun) {
		r.takes = time.Microsecond
		if r.run(time.Second); r.count < 9990 || r.count > 10_000 {
			t.Errorf("a statement of a second made %d offers, want one in each %v", r.count, offerInterval)
		}
		if r.run(longRunning); r.count == 0 {
			t.Error("a statement made no offer before it became long-running")
		}
		if r.run(firstOffer); r.count != 0 {
			t.Errorf("a short statement made %d offers", r.count)
		}
	})
}

// The other threads can be those of many light clients, or of programs that use their whole time slice.
func TestOffersKeepToTheirShare(t *testing.T) {
	for _, takes := range []time.Duration{30 * time.Microsecond, 400 * time.Microsecond, 4 * time.Millisecond} {
		testOffers(t, func(r *offerRun) {
			r.takes = takes

			var lost time.Duration
			for range 100 {
				lost += r.run(20 * time.Millisecond)
			}
			if lost < 2*time.Second/100 || lost > 2*time.Second/20 {
				t.Errorf("offers of %v delayed statements of two seconds by %v", takes, lost)
			}
		})
	}
}

func TestOffersResumeAfterLoad(t *testing.T) {
	testOffers(t, func(r *offerRun) {
		r.takes = 4 * time.Millisecond
		r.run(time.Second)
		r.takes = time.Minute // The process is paused.
		r.run(200 * time.Millisecond)

		r.takes = time.Microsecond
		r.run(500 * time.Millisecond)
		if r.run(100 * time.Millisecond); r.count < 990 {
			t.Errorf("a statement of 100 ms made only %d offers on a machine that is idle again", r.count)
		}
	})
}
