package budget

import (
	"runtime"
	"time"
)

// The Go scheduler lets a goroutine run for 10 ms before it preempts it. If queries occupied every CPU, a nextval
// call would have to wait that long. Long-running statements therefore leave one CPU free and yield frequently.
const (
	// brief is how long a statement may run before its session is notified that it may be delaying other sessions.
	brief = 100 * time.Microsecond
	// longRunning is the run time after which a statement counts as long-running.
	longRunning = time.Millisecond
	// yieldInterval is how often a long-running statement yields to other goroutines.
	yieldInterval = 200 * time.Microsecond
	// slice is how long a long-running statement keeps its slot before it queues for one again.
	slice = 5 * time.Millisecond
	// A long-running statement sleeps for nap each time it has run for awake. Otherwise the operating system would
	// let the busy thread run for several milliseconds before it schedules another process, such as the client.
	awake = time.Millisecond
	nap   = 50 * time.Microsecond
	// With only one CPU, none can be left free. A statement then sleeps for half of rest between slices, so that
	// the runtime polls the network.
	rest = 2 * time.Millisecond
)

// gate is a semaphore that limits the number of concurrent long-running statements.
type gate chan struct{}

// newGate returns a gate that leaves one CPU free, if there is more than one.
func newGate(processors int) gate { return make(gate, max(1, processors-1)) }

// TimeSlice schedules a session's statements so that a long-running statement does not delay other sessions. It is
// not safe for concurrent use. A nil TimeSlice never waits.
type TimeSlice struct {
	node *Node
	stop func() <-chan struct{}

	began    time.Time // Time of the statement's first clock check; zero before that.
	checked  time.Time
	entered  time.Time
	rested   time.Time
	inside   bool // Whether the statement holds a slot of the gate.
	notified bool // Whether stop has been called, which notifies the session that the statement is not brief.

	left, every int // Ticks until the next clock check, and ticks between two checks.
}

// firstCheck is the number of ticks before a statement first checks the clock. mostTicks is the maximum number of
// ticks between two checks.
const (
	firstCheck = 16
	mostTicks  = 1024
)

// NewTimeSlice returns the TimeSlice of a session. stop returns the channel that is closed when the session's
// statement is canceled. It is called before each wait, and also once a statement turns out not to be brief.
func (n *Node) NewTimeSlice(stop func() <-chan struct{}) *TimeSlice {
	return &TimeSlice{node: n, stop: stop, left: firstCheck, every: firstCheck}
}

// Begin resets the TimeSlice for a new statement.
func (t *TimeSlice) Begin() {
	if t == nil {
		return
	}
	t.Leave()
	t.began, t.notified, t.left, t.every = time.Time{}, false, firstCheck, firstCheck
}

// Tick counts one unit of work and reports whether the caller should call Step.
func (t *TimeSlice) Tick() bool {
	if t == nil {
		return false
	}
	t.left--
	return t.left < 0
}

// Step yields the CPU if the statement is long-running. It may block, and the statement may have been canceled by
// the time it returns.
func (t *TimeSlice) Step() {
	if t == nil {
		return
	}
	now := time.Now()
	if t.began.IsZero() {
		t.began, t.checked = now, now
	}
	// Adjust the number of ticks so that the clock is checked about twice per yieldInterval.
	switch d := now.Sub(t.checked); {
	case d < yieldInterval/4:
		t.every = min(2*t.every, mostTicks)
	case d > yieldInterval:
		t.every = max(t.every/4, 1)
	}
	t.left = t.every
	if now.Sub(t.began) >= brief {
		t.notify()
	}
	switch {
	case t.inside && now.Sub(t.entered) >= slice:
		t.again()
	case t.inside && now.Sub(t.rested) >= awake:
		time.Sleep(nap)
		t.rested = time.Now()
	case t.inside:
		runtime.Gosched()
	case now.Sub(t.began) >= longRunning:
		t.Enter()
	}
	t.checked = time.Now()
}

// notify informs the session, once per statement, that the statement is not brief.
func (t *TimeSlice) notify() {
	if !t.notified {
		t.notified = true
		t.stop()
	}
}

// Enter waits for one of the slots for long-running statements. Call it before work that is known to be slow.
func (t *TimeSlice) Enter() {
	if t == nil || t.node == nil || t.inside {
		return
	}
	t.notify()
	select {
	case t.node.gate <- struct{}{}:
		t.inside = true
	default:
		select {
		case t.node.gate <- struct{}{}:
			t.inside = true
		case <-t.stop():
		}
	}
	t.entered = time.Now()
}

// Do runs slow work that cannot check for cancellation. If the statement is canceled, Do stops waiting and returns
// false. The work then continues in the background and keeps its slot until it finishes.
func (t *TimeSlice) Do(work func()) bool {
	if t == nil || t.node == nil {
		work()
		return true
	}
	stop := t.stop()
	t.Enter()
	done := make(chan any, 1)
	go func() {
		defer func() { done <- recover() }()
		work()
	}()
	select {
	case p := <-done:
		if p != nil {
			panic(p) // Panic in the session's goroutine, which recovers.
		}
		return true
	case <-stop:
	}
	if t.inside {
		t.inside = false
		go func() {
			<-done
			<-t.node.gate
		}()
	}
	return false
}

// again releases the slot and queues for a new one.
func (t *TimeSlice) again() {
	t.Leave()
	if t.node.alone {
		time.Sleep(rest / 2)
	}
	t.Enter()
}

// Leave releases the statement's slot, if it has one. Call it when the statement finishes or is about to block.
func (t *TimeSlice) Leave() {
	if t != nil && t.inside {
		t.inside = false
		<-t.node.gate
	}
}
