package lease

import (
	"testing"
	"time"
)

// TestDurationFollowsCommitLatency checks that one slow commit lengthens the lease at once, and that the lease
// becomes short again only after commits have been fast for a while.
func TestDurationFollowsCommitLatency(t *testing.T) {
	c := &clock{at: time.Hour}
	h := NewHolder(c.now)
	h.Open(1, false)

	commit := func(latency, total time.Duration) {
		for end := c.at + total; c.at < end; c.at += 100 * ms {
			asked := c.at
			c.at += latency
			h.Applied(grant("a", 1), asked)
		}
	}

	want := func(what string, d time.Duration) {
		t.Helper()
		if got := h.NextDuration(Duration); got != d {
			t.Errorf("%s: got %v, want %v", what, got, d)
		}
	}

	want("no commit yet", 600*ms)
	commit(2*ms, time.Minute)
	want("fast commits", 600*ms)
	commit(150*ms, 1)
	want("one slow commit", 900*ms)
	commit(2*ms, latencyWindow-200*ms)
	want("shortly after a slow commit", 900*ms)
	commit(2*ms, latencyWindow+time.Second)
	want("long after a slow commit", 600*ms)
	commit(5*time.Second, 1)
	want("a very slow commit", Duration)
	c.at += time.Hour
	want("after an idle period", Duration)
}

// TestSnapshotHidesALongerLease checks that a node that restores a snapshot waits for a lease that the snapshot's
// shorter lease has replaced.
func TestSnapshotHidesALongerLease(t *testing.T) {
	c := &clock{at: time.Hour}
	h := NewHolder(c.now)
	w := NewWaiter("b", "other", c.now)
	h.Open(1, false)
	short := Record{Holder: "a", Boot: "boot", Term: 1, Millis: uint64(testD / 2 / ms)}
	h.Applied(grant("a", 1), c.at)
	h.Applied(short, c.at)
	w.Restored(short, testD)
	w.Applied(short, c.at)
	c.at += w.Delay()

	if h.Holds() {
		t.Error("the wait ended while the previous leader was still serving")
	}

	w.Restored(Record{Holder: "a", Boot: "boot", Term: 1}, testD)
	if d := w.Delay(); d != 0 {
		t.Errorf("waits %v for a released lease", d)
	}
}
