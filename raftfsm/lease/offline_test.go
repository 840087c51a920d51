package lease

import (
	"math"
	"slices"
	"testing"
	"time"
)

// offlineFixture is a table whose term began at time 100 s, with a clock that the test sets.
type offlineFixture struct {
	*OfflineLeases
	t     *testing.T
	clock time.Duration
}

func newOfflineFixture(t *testing.T) *offlineFixture {
	f := &offlineFixture{t: t, clock: 100 * time.Second}
	f.OfflineLeases = NewOfflineLeases(func() time.Duration { return f.clock })
	f.Open(1, f.clock)
	return f
}

// ask sends a request, checks whether it is granted, and returns the next ticket.
func (f *offlineFixture) ask(node string, ticket, applied uint64, admit, want bool) uint64 {
	f.t.Helper()
	next, granted := f.Request(node, ticket, applied, func() bool { return admit })
	if granted != want || next == 0 || next == ticket {
		f.t.Fatalf("Request(%q, %d) = %d, %t; want a new ticket and %t", node, ticket, next, granted, want)
	}
	return next
}

// acquire obtains a lease as a new process does, and returns the next ticket.
func (f *offlineFixture) acquire(node string, applied uint64) uint64 {
	f.t.Helper()
	return f.ask(node, f.ask(node, 0, applied, true, false), applied, true, true)
}

// expect checks the result of Lagging for the nodes a and b and a period of 8 s.
func (f *offlineFixture) expect(index uint64, left time.Duration, nodes ...string) {
	f.t.Helper()
	got, gotLeft, _ := f.Lagging([]string{"a", "b"}, index, 8*time.Second)
	if !slices.Equal(got, nodes) || gotLeft != left {
		f.t.Fatalf("Lagging(%d) = %v, %v; want %v, %v", index, got, gotLeft, nodes, left)
	}
}

func TestOfflineLeaseEndsByReportOrExpiry(t *testing.T) {
	f := newOfflineFixture(t)
	f.expect(5, 10*time.Second, "a", "b") // The previous leader may have issued leases to both.
	f.clock += 3 * time.Second
	ticket := f.acquire("a", 4)
	f.expect(4, 7*time.Second, "b")
	f.expect(5, 10*time.Second, "a", "b")
	f.clock += 7 * time.Second
	f.ask("a", ticket, 5, false, false) // A report counts without a grant, and does not extend the lease.
	f.expect(5, 0)
	f.expect(6, 3*time.Second, "a")
	f.clock += 3 * time.Second
	f.expect(6, 0)

	if lagging, _, _ := f.Lagging([]string{"a"}, 6, time.Minute); len(lagging) != 1 {
		t.Error("the table forgot a lease that is still valid for a longer period")
	}
}

func TestOfflineRequestNeedsTheLastTicket(t *testing.T) {
	f := newOfflineFixture(t)
	f.clock += time.Minute
	old := f.acquire("a", 9)
	f.acquire("a", 4) // The restarted process has applied less.
	f.expect(9, 10*time.Second, "a")
	f.clock += time.Second
	f.ask("a", old, 9, true, false)
	f.expect(9, 9*time.Second, "a")
}

func TestOfflineRelease(t *testing.T) {
	f := newOfflineFixture(t)
	f.acquire("b", 9)
	old := f.acquire("a", 4)
	ticket := f.ask("a", old, 4, false, false)
	for _, ignored := range []uint64{0, old, ticket} {
		f.Release("a", ignored)
		f.expect(9, 10*time.Second, "a")
	}

	ticket = f.ask("a", ticket, 4, true, true)
	f.Release("a", ticket)
	f.expect(math.MaxUint64, 10*time.Second, "b")
	f.ask("a", ticket, 4, true, false) // This request was sent before the release.
	f.expect(9, 0)
	f.acquire("a", 4)
	f.expect(9, 10*time.Second, "a")
}

// TestDelayedReleaseKeepsALaterLease checks that a release cancels only the lease that its ticket came with.
func TestDelayedReleaseKeepsALaterLease(t *testing.T) {
	f := newOfflineFixture(t)
	f.acquire("b", 9)
	old := f.acquire("a", 4)
	ticket := f.acquire("a", 4) // The node has restarted, and the release of its previous process is still in transit.
	for _, ignored := range []uint64{0, old, ticket + 1} {
		f.Release("a", ignored)
		f.expect(9, 10*time.Second, "a")
	}

	f.Release("a", ticket)
	f.expect(9, 0)
}

func TestOfflineTermForgetsReportsButNotLeases(t *testing.T) {
	f := newOfflineFixture(t)
	f.clock += time.Minute
	old := f.acquire("a", 9)
	f.Open(2, 0)
	f.expect(9, 10*time.Second, "a", "b")

	if f.acquire("a", 4) == old {
		t.Error("two terms issued the same ticket")
	}
}

func TestOfflineWaitersAreWoken(t *testing.T) {
	f := newOfflineFixture(t)
	ticket := f.acquire("a", 4)
	for _, step := range []struct {
		name string
		do   func()
		want bool
	}{
		{"renewal", func() { ticket = f.ask("a", ticket, 4, true, true) }, false},
		{"report", func() { ticket = f.ask("a", ticket, 5, true, true) }, true},
		{"release", func() { f.Release("a", ticket) }, true},
		{"new term", func() { f.Open(2, f.clock) }, true},
	} {
		_, _, changed := f.Lagging(nil, 5, time.Second)
		step.do()
		woken := false
		select {
		case <-changed:
			woken = true
		default:
		}

		if woken != step.want {
			t.Errorf("%s: woken = %t, want %t", step.name, woken, step.want)
		}
	}
}
