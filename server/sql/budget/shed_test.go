package budget

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"seqd/protocol/sqlstate"
)

const mib = 1 << 20

// fakeOwner is a session that releases its memory on another goroutine when it is shed.
type fakeOwner struct {
	*SessionAccount
	mu        sync.Mutex
	footprint Footprint
	// running makes the first call of Shed cancel a statement that holds none of the session's memory.
	running bool
	shed    atomic.Int32
}

func open(t *testing.T, n *Node, role uint32, f Footprint) *fakeOwner {
	t.Helper()

	o := &fakeOwner{footprint: f}
	o.SessionAccount = n.OpenSession(o, role)

	o.mu.Lock()
	defer o.mu.Unlock()

	if err := o.Keep(f); err != nil {
		t.Fatal(err)
	}

	return o
}

func (o *fakeOwner) Pause() error { return nil }

func (o *fakeOwner) DropCaches(bool) {
	o.footprint.Cached = 0
	o.Record(o.footprint)
}

func (o *fakeOwner) Shed(_ Shortage, terminate bool) Outcome {
	o.shed.Add(1)
	outcome := Terminated
	finish := o.Close
	if o.running && !terminate {
		outcome = Canceled
		finish = o.EndMessage
	}

	go func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		finish()
	}()

	return outcome
}

func TestLargestRequesterIsRejected(t *testing.T) {
	n := NewNode(64*mib, 64*mib, 2)
	other := open(t, n, 1, Footprint{Fixed: 20 * mib})
	requester := open(t, n, 2, Footprint{Fixed: 30 * mib})
	for _, err := range []error{
		requester.Keep(Footprint{Fixed: 50 * mib}), requester.Open().Take(20 * mib), requester.Open().Room(20 * mib),
	} {
		if sqlstate.CodeOf(err) != sqlstate.OutOfMemory {
			t.Errorf("got %v, want 53200", err)
		}
	}

	if other.shed.Load() != 0 || n.Used() != 50*mib {
		t.Errorf("the other session was shed %d times, and %s are in use", other.shed.Load(), Size(n.Used()))
	}
}

func TestLargestSessionLoses(t *testing.T) {
	for _, running := range []bool{false, true} {
		n := NewNode(64*mib, 64*mib, 2)
		medium := open(t, n, 1, Footprint{Fixed: 20 * mib})
		largest := open(t, n, 1, Footprint{Fixed: 40 * mib})
		largest.running = running
		open(t, n, 1, Footprint{Fixed: 10 * mib})

		want := Stats{Used: 30 * mib, Limit: 64 * mib, Terminated: 1}
		if running {
			want.Canceled = 1 // The cancellation releases nothing, so the session is then terminated.
		}
		if got := n.Stats(); got != want || medium.shed.Load() != 0 {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestCachesAreDroppedFirst(t *testing.T) {
	n := NewNode(64*mib, 64*mib, 2)
	open(t, n, 1, Footprint{Fixed: 10 * mib, Cached: 50 * mib})
	open(t, n, 2, Footprint{Fixed: 50 * mib})
	if got, want := n.Stats(), (Stats{Used: 60 * mib, Limit: 64 * mib}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// Each session of a large pool has only a few prepared statements, but together their caches exceed the limit.
func TestSmallCachesAreDropped(t *testing.T) {
	n := NewNode(8*mib, 8*mib, 2)
	for range 400 {
		open(t, n, 1, Footprint{Fixed: 6 << 10, Cached: 14 << 10})
	}

	open(t, n, 2, Footprint{Fixed: 5 * mib})
	if got := n.Stats(); got.Terminated > 0 || got.Used > got.Limit {
		t.Errorf("got %+v", got)
	}
}

// Small sessions are never shed, so they can fill the limit. A superuser must still be able to list them.
func TestSuperuserWorksWhileSmallSessionsFillTheLimit(t *testing.T) {
	n := NewNode(8*mib, 8*mib, 2)
	for range 520 {
		open(t, n, 1, Footprint{Fixed: leastSmall})
	}

	for _, c := range []struct {
		superuser bool
		bytes     int
		fails     bool
	}{{false, mib, true}, {true, 3 * mib, true}, {true, 3 * mib / 2, false}, {true, 7 * mib / 4, true}} {
		o := &fakeOwner{}
		o.SessionAccount = n.OpenSession(o, 2)
		o.SetSuperuser(c.superuser)
		if err := o.Open().Take(c.bytes); (err != nil) != c.fails {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// busyOwner is a session that cannot drop its caches at once.
type busyOwner struct{ *fakeOwner }

func (busyOwner) DropCaches(bool) {}

func TestSessionIsNotShedForItsCaches(t *testing.T) {
	n := NewNode(8*mib, 8*mib, 2)
	busy := open(t, n, 1, Footprint{Cached: 7 * mib})
	busy.owner = busyOwner{busy}
	_ = open(t, n, 2, Footprint{}).Keep(Footprint{Fixed: 6 * mib}) // Only the fate of the other session matters.

	if busy.shed.Load() != 0 {
		t.Error("a session that holds only caches was shed")
	}
}

// A role cannot push out a larger session of another role by spreading its memory over many sessions.
func TestManySessionsOfOneRole(t *testing.T) {
	n := NewNode(64*mib, 64*mib, 2)
	single := open(t, n, 1, Footprint{Fixed: 20 * mib})

	for range 1000 {
		o := new(fakeOwner)
		o.SessionAccount = n.OpenSession(o, 2)
		o.mu.Lock()
		_ = o.Keep(Footprint{Fixed: 900 << 10}) // Most of these requests are rejected.
		o.mu.Unlock()
	}

	if single.shed.Load() != 0 || n.Used() > 96*mib {
		t.Errorf("the single session was shed %d times, and %s are in use", single.shed.Load(), Size(n.Used()))
	}
	if err := single.Keep(Footprint{Fixed: 25 * mib}); err != nil {
		t.Error(err)
	}
}

func TestSmallSessionNeverWaits(t *testing.T) {
	n := NewNode(64*mib, 64*mib, 2)
	largest := open(t, n, 1, Footprint{Fixed: 64 * mib})
	open(t, n, 1, Footprint{Fixed: mib / 2})
	if largest.shed.Load() != 0 {
		t.Error("a small request has shed a session")
	}
}

func TestUnclosedAccountDoesNotLeak(t *testing.T) {
	n := NewNode(64*mib, 64*mib, 2)
	s := open(t, n, 1, Footprint{})
	a := s.Open()
	if err := a.Take(mib); err != nil {
		t.Fatal(err)
	}

	for _, release := range []func(){s.ReleaseStatements, a.Close, s.Close} {
		release()
		if n.Used() != 0 {
			t.Errorf("%d bytes are in use", n.Used())
		}
	}
}

func TestBackstop(t *testing.T) {
	n := NewNode(128*mib, 128*mib, 2)
	s := open(t, n, 1, Footprint{Fixed: 60 * mib})
	var unaccounted, suspects atomic.Int64

	n.WatchHeap(Heap{
		Limit:      1000 * mib,
		Pinned:     func() {},
		DropCaches: func() {},
		Live:       func() int64 { return unaccounted.Load() + n.used.Load() },
		ShedSuspect: func(_ Shortage, critical bool) Outcome {
			if !critical {
				return Spared
			}
			suspects.Add(1)
			unaccounted.Store(0)
			return Canceled
		},
	})

	collected := func(bytes int64) {
		unaccounted.Store(bytes)
		n.Collected()
		for n.heap.Load().busy.Load() || n.relieving.Load() {
			time.Sleep(time.Millisecond)
		}
	}

	collected(680 * mib)
	if err := s.Open().Take(20 * mib); sqlstate.CodeOf(err) != sqlstate.OutOfMemory || s.shed.Load() != 0 {
		t.Errorf("with 70 MiB of room: error %v, shed %d times", err, s.shed.Load())
	}

	collected(730 * mib)
	if s.shed.Load() != 1 || suspects.Load() != 0 {
		t.Errorf("with 20 MiB of room: shed %d times, %d suspects", s.shed.Load(), suspects.Load())
	}

	collected(900 * mib)
	if suspects.Load() != 1 {
		t.Errorf("with no room: %d suspects", suspects.Load())
	}

	collected(0)
	if n.Stats().Limit != 128*mib {
		t.Errorf("after the shortage: %+v", n.Stats())
	}
}
