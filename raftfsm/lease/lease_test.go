package lease

import (
	"testing"
	"time"
)

// clock is a manually set clock.
type clock struct{ at time.Duration }

func (c *clock) now() time.Duration { return c.at }

const (
	ms    = time.Millisecond
	testD = 1500 * ms
)

func grant(holder string, term uint64) Record {
	return Record{Holder: holder, Boot: "boot", Term: term, Millis: uint64(testD / ms)}
}

func wantHolds(t *testing.T, h *Holder, c *clock, at time.Duration, want bool) {
	t.Helper()
	c.at = at
	if got := h.Holds(); got != want {
		t.Errorf("at %v: Holds = %v, want the opposite", at, got)
	}
}

func TestLeaseStartsAtRequestTime(t *testing.T) {
	c := &clock{at: 10_000 * ms}
	h := NewHolder(c.now)
	wantHolds(t, h, c, 10_000*ms, false)
	h.Open(7, false)
	wantHolds(t, h, c, 10_000*ms, false)
	c.at = 10_900 * ms // The commit is slow.

	if !h.Applied(grant("a", 7), 10_000*ms) {
		t.Error("the holder did not recognize its own lease")
	}

	wantHolds(t, h, c, 11_199*ms, true)
	wantHolds(t, h, c, 11_200*ms, false)
	h.Applied(grant("a", 7), 10_500*ms)
	h.Applied(grant("a", 7), 10_400*ms) // An older lease changes nothing.
	wantHolds(t, h, c, 11_699*ms, true)
	wantHolds(t, h, c, 11_700*ms, false)

	if h.Applied(grant("a", 6), 11_700*ms) || h.Applied(Record{Holder: "a", Term: 7}, 11_700*ms) {
		t.Error("the holder accepted a lease from another term, or a release, as its own lease")
	}

	wantHolds(t, h, c, 11_700*ms, false)
	h.Close()
	h.Applied(grant("a", 7), 11_700*ms) // This entry is applied after the lease was released.
	wantHolds(t, h, c, 11_701*ms, false)
}

func TestTheOnlyVoterIsExempt(t *testing.T) {
	c := &clock{}
	h := NewHolder(c.now)
	h.Open(1, true)
	wantHolds(t, h, c, 0, true)

	if h.Due(500 * ms) {
		t.Error("a renewal is due although the only voter needs no lease")
	}

	h.Exempt(false)
	wantHolds(t, h, c, 1, false)
	h.Exempt(true)
	wantHolds(t, h, c, 2, true)
	h.Close()
	wantHolds(t, h, c, 3, false)
	h.Exempt(true)
	wantHolds(t, h, c, 4, false)
}

// TestRenewal checks that a lease in use is renewed in time, and that an unused lease expires.
func TestRenewal(t *testing.T) {
	c := &clock{at: 100 * time.Second}
	h := NewHolder(c.now)
	h.Open(1, false)
	renewals := 0

	step := func(use bool) {
		if use {
			h.Holds()
		}
		if h.Due(500 * ms) {
			renewals++
			h.Applied(grant("a", 1), c.at)
		}
		c.at += 100 * ms
	}

	for range 300 { // Use the lease for 30 s.
		step(true)
		if !h.Holds() {
			t.Fatal("a lease in use lapsed")
		}
	}

	if renewals != 60 {
		t.Errorf("%d renewals in 30 s", renewals)
	}

	for range 300 {
		step(false)
	}

	if renewals < 79 || renewals > 81 || h.Holds() {
		t.Errorf("%d renewals in 30 s of use and 30 s of rest", renewals)
	}
}

func TestWaiter(t *testing.T) {
	c := &clock{at: 50 * time.Second}
	w := NewWaiter("a", "boot", c.now)
	want := func(what string, d time.Duration) {
		t.Helper()
		if got := w.Delay(); got != d {
			t.Errorf("%s: waits %v, want %v", what, got, d)
		}
	}

	want("nobody had a lease", 0)
	w.Applied(grant("b", 1), c.at)
	want("another's lease", testD)
	w.Applied(grant("b", 1), c.at-200*ms)
	want("one received before the last one, and applied now", testD)
	c.at += 600 * ms
	want("after a while", testD-600*ms)
	w.Applied(Record{Holder: "b", Boot: "boot", Term: 1, Millis: 100}, c.at) // A renewal with a shorter duration.
	want("the greatest D counts", testD-600*ms)
	w.Applied(Record{Holder: "b", Boot: "boot", Term: 1}, c.at)
	want("given back", 0)
	w.Applied(grant("b", 1), c.at)
	want("in force again behind its own release", testD)
	w.Applied(grant("a", 2), c.at)
	want("its own", 0)
	w.Applied(Record{Holder: "a", Boot: "another boot", Term: 2, Millis: uint64(testD / ms)}, c.at)
	want("its own of another boot, or a cloned disk", testD)
	c.at += testD
	want("over", 0)
	w.Applied(grant("b", 3), c.at-200*ms)
	want("counted from its receipt", testD-200*ms)
}

// TestClocksThatDrift checks that two leaders never serve at once if their clocks drift by 10% in opposite
// directions.
func TestClocksThatDrift(t *testing.T) {
	for _, rates := range [][2]float64{{1, 1}, {0.9, 1.1}, {1.1, 0.9}} {
		hc := &clock{at: time.Hour}
		wc := &clock{at: 3 * time.Second}
		h := NewHolder(hc.now)
		w := NewWaiter("b", "other", wc.now)
		h.Open(1, false)
		asked := hc.at
		h.Applied(grant("a", 1), asked) // Worst case: both nodes apply the entry at the moment it was requested.
		w.Applied(grant("a", 1), wc.at)

		overlap := 0
		for range 2000 { // Each iteration is 1 ms of real time.
			hc.at += time.Duration(rates[0] * float64(ms))
			wc.at += time.Duration(rates[1] * float64(ms))
			if h.Holds() && w.Delay() == 0 {
				overlap++
			}
		}

		if overlap > 0 {
			t.Errorf("clock rates %v: the old and new leaders both serve for %d ms", rates, overlap)
		}
	}
}

func TestMachine(t *testing.T) {
	if a, b := BootClock(), BootClock(); a <= 0 || b < a {
		t.Errorf("the clock went from %v to %v", a, b)
	}
	if first, again := BootID(), BootID(); first != again {
		t.Error("BootID changed between two calls")
	}
}
