package budget

import (
	"runtime"
	"time"
)

// Go lets a goroutine run for 10 ms before another gets its processor. Whoever asks for a
// value meanwhile waits, for as long as there are queries that run. So a processor is kept
// free of statements that run for long, and these step back often.
const (
	// brief is how long a statement may run before its session must know that others wait for it.
	brief = 100 * time.Microsecond
	// patience is how long a statement runs before it counts as one that runs for long.
	patience = time.Millisecond
	// breath is how long such a statement runs until it lets others go first.
	breath = 200 * time.Microsecond
	// slice is how long it keeps its place while others like it wait.
	slice = 5 * time.Millisecond
	// nap is how long it rests each time that it has run for awake: the system gives a busy
	// thread some milliseconds before another process, the client perhaps, gets its processor.
	awake = time.Millisecond
	nap   = 50 * time.Microsecond
	// With one processor alone nothing can be kept free: then it rests now and then, so that
	// the runtime looks who has sent something.
	rest = 2 * time.Millisecond
)

// gate has a place for each statement that may run for long at a time.
type gate chan struct{}

// newGate leaves one of the processors to others, if there are several.
func newGate(processors int) gate { return make(gate, max(1, processors-1)) }

// Turn is a session's use of processors. One goroutine uses it; the nil Turn never waits.
type Turn struct {
	node *Node
	stop func() <-chan struct{}

	began   time.Time // when the statement was first looked at; zero: not yet
	looked  time.Time
	entered time.Time
	rested  time.Time
	inside  bool // has a place of the gate
	told    bool // it has asked for stop, which tells the session that the statement is not brief

	left, every int // ticks until the next look, and from one to the next
}

// firstLook is after how many ticks a statement first looks at the clock. mostTicks is how many
// there may be between two looks.
const (
	firstLook = 16
	mostTicks = 1024
)

// NewTurn returns the Turn of a session. stop returns the channel that is closed when the
// session's statement is to end. It is also called when a statement turns out not to be brief, and
// before each wait.
func (n *Node) NewTurn(stop func() <-chan struct{}) *Turn {
	return &Turn{node: n, stop: stop, left: firstLook, every: firstLook}
}

// Begin starts a statement.
func (t *Turn) Begin() {
	if t == nil {
		return
	}
	t.Leave()
	t.began, t.told, t.left, t.every = time.Time{}, false, firstLook, firstLook
}

// Tick counts a piece of work, and tells whether it is time for Step.
func (t *Turn) Tick() bool {
	if t == nil {
		return false
	}
	t.left--
	return t.left < 0
}

// Step lets others run if the statement has run for long. It may wait; when it returns the
// statement may have been cancelled.
func (t *Turn) Step() {
	if t == nil {
		return
	}
	now := time.Now()
	if t.began.IsZero() {
		t.began, t.looked = now, now
	}
	// As many ticks as take about half a breath.
	switch d := now.Sub(t.looked); {
	case d < breath/4:
		t.every = min(2*t.every, mostTicks)
	case d > breath:
		t.every = max(t.every/4, 1)
	}
	t.left = t.every
	if now.Sub(t.began) >= brief {
		t.tell()
	}
	switch {
	case t.inside && now.Sub(t.entered) >= slice:
		t.again()
	case t.inside && now.Sub(t.rested) >= awake:
		time.Sleep(nap)
		t.rested = time.Now()
	case t.inside:
		runtime.Gosched()
	case now.Sub(t.began) >= patience:
		t.Enter()
	}
	t.looked = time.Now()
}

// tell lets the session know, once, that the statement is not brief.
func (t *Turn) tell() {
	if !t.told {
		t.told = true
		t.stop()
	}
}

// Enter waits for a place among the statements that run for long. It is called before something
// that is known to take its time.
func (t *Turn) Enter() {
	if t == nil || t.node == nil || t.inside {
		return
	}
	t.tell()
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

// Do runs work that takes its time and looks at nothing meanwhile. If the statement is to
// end, it waits no longer, and returns false: the work goes on by itself, and keeps its
// place until it is done.
func (t *Turn) Do(work func()) bool {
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
			panic(p) // in the session's goroutine, which catches it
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

// again gives the place up, and waits for one behind all others.
func (t *Turn) again() {
	t.Leave()
	if t.node.alone {
		time.Sleep(rest / 2)
	}
	t.Enter()
}

// Leave gives the place to the next: the statement is over, or is about to wait.
func (t *Turn) Leave() {
	if t != nil && t.inside {
		t.inside = false
		<-t.node.gate
	}
}
