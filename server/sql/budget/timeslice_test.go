package budget

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestOneCPUStaysFree(t *testing.T) {
	for processors, want := range map[int]int{1: 1, 2: 1, 3: 2, 16: 15} {
		if got := cap(newGate(processors)); got != want {
			t.Errorf("%d of %d processors are for statements that run for long", got, processors)
		}
	}
}

// Work that is known to be slow never calls Tick, so Enter must notify the session even if a slot is free.
func TestEnterNotifiesSession(t *testing.T) {
	notified := 0
	ts := NewNode(1, 1, 2).NewTimeSlice(func() <-chan struct{} {
		notified++
		return nil
	})
	for statements := 1; statements <= 2; statements++ {
		ts.Begin()
		ts.Enter()
		ts.Leave()
		ts.Enter()
		if notified != statements {
			t.Errorf("notified %d times for %d statements", notified, statements)
		}
	}
}

// A statement takes a slot twice if it arrives in a large message, and LikelySlow is called in between.
func TestLongStatementPredictsOnlyTheNextOne(t *testing.T) {
	ts := NewNode(1, 1, 2).NewTimeSlice(func() <-chan struct{} { return nil })
	for range 2 {
		ts.Enter()
		ts.Leave()
		if !ts.LikelySlow() || ts.LikelySlow() {
			t.Fatal("LikelySlow must be true exactly once after a long-running statement")
		}
	}
}

// A function that only calls its Meter must take turns with other long-running statements.
func TestMeterSharesSlot(t *testing.T) {
	node := NewNode(1, 1, 2)
	never := func() <-chan struct{} { return nil }
	slow := node.NewTimeSlice(never)
	slow.Enter()
	var served atomic.Bool

	go func() {
		other := node.NewTimeSlice(never)
		other.Enter()
		served.Store(true)
		other.Leave()
	}()

	for !served.Load() { // The test times out if the slot is never released.
		slow.Meter().Tick(1)
	}

	slow.Leave()
}

// The goroutine that takes over the event loop must run before the statement continues, even if no CPU is idle.
func TestStatementYieldsAfterHandOff(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	const statements = 200
	polled := make(chan struct{}, 1)
	first := 0
	node := NewNode(1, 1, 2)

	ts := node.NewTimeSlice(func() <-chan struct{} {
		go func() { polled <- struct{}{} }()
		return nil
	})

	ts.BeforeCopy(noticeableCopy)
	if ts.notified {
		t.Fatal("a statement on an idle node handed off the event loop")
	}

	node.NewTimeSlice(func() <-chan struct{} { return nil }).Enter()
	for range statements {
		ts.Begin()
		ts.BeforeCopy(noticeableCopy)
		first += len(polled)
		if !ts.LikelySlow() {
			t.Fatal("the copy did not notify the session")
		}
		<-polled
	}

	// The Go scheduler occasionally prefers the goroutine that has yielded.
	if first < statements/2 {
		t.Errorf("the new poller ran first in %d of %d statements", first, statements)
	}
}

// In a bubble, the clock advances only while goroutines sleep, so it shows whether Step has slept.
func TestStatementSleepsOnlyOnOneCPU(t *testing.T) {
	const work = 20 * slice

	for _, processors := range []int{1, 2, 16} {
		node := NewNode(1, 1, processors)
		if node.nap != nil {
			node.nap = time.Sleep
		}

		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(epoch) + time.Hour) // The function clock must be positive.
			ts := node.NewTimeSlice(func() <-chan struct{} { return nil })

			began := time.Now()
			for range work / stepInterval {
				time.Sleep(stepInterval)
				ts.Step()
			}

			slept := time.Since(began) - work
			if (slept > 0) != (processors == 1) || slept > work/8 {
				t.Errorf("with %d CPUs, a statement of %v slept for %v", processors, work, slept)
			}
		})
	}
}
