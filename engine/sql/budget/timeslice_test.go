package budget

import "testing"

func TestOneCPUStaysFree(t *testing.T) {
	for processors, want := range map[int]int{1: 1, 2: 1, 3: 2, 16: 15} {
		if got := cap(newGate(processors)); got != want {
			t.Errorf("%d of %d processors are for statements that run for long", got, processors)
		}
	}
}

// A canceled statement does not wait for a function that cannot be interrupted. The function keeps
// its slot, so that the limit on long-running work still holds.
func TestCanceledDoKeepsSlot(t *testing.T) {
	node := &Node{gate: newGate(2)}
	stop, stopped := make(chan struct{}), make(chan struct{})
	close(stopped)
	running, end := make(chan struct{}), make(chan struct{})
	ts := node.NewTimeSlice(func() <-chan struct{} { return stop })
	go func() {
		<-running
		close(stop)
	}()
	if ts.Do(func() { close(running); <-end }) {
		t.Fatal("it has waited to the end")
	}
	ts.Leave()
	other := node.NewTimeSlice(func() <-chan struct{} { return stopped })
	if other.Enter(); other.inside {
		t.Error("the place was free while the function ran")
	}
	close(end)
	waiter := node.NewTimeSlice(func() <-chan struct{} { return nil })
	waiter.Enter() // waits until it is free
	waiter.Leave()
}

// A panic in the function is raised again in the session's goroutine.
func TestDoPanics(t *testing.T) {
	defer func() {
		if p := recover(); p != "oh" {
			t.Errorf("%v", p)
		}
	}()
	ts := (&Node{gate: newGate(2)}).NewTimeSlice(func() <-chan struct{} { return nil })
	defer ts.Leave()
	ts.Do(func() { panic("oh") })
}

// Work that is known to be slow never calls Tick, so Enter must notify the session even if a slot is free.
func TestEnterNotifiesSession(t *testing.T) {
	notified := 0
	ts := NewNode(1, 1, 2).NewTimeSlice(func() <-chan struct{} { notified++; return nil })
	for statements := 1; statements <= 2; statements++ {
		ts.Begin()
		ts.Enter()
		ts.Leave()
		if ts.Enter(); notified != statements {
			t.Errorf("notified %d times for %d statements", notified, statements)
		}
	}
}
