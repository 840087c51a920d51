package budget

import "testing"

func TestOneProcessorIsLeft(t *testing.T) {
	for processors, want := range map[int]int{1: 1, 2: 1, 3: 2, 16: 15} {
		if got := cap(newGate(processors)); got != want {
			t.Errorf("%d of %d processors are for statements that run for long", got, processors)
		}
	}
}

// A statement that is to end does not wait for a function that looks at nothing. The
// function keeps the place, so that no more run than may.
func TestDoIsLeftAlone(t *testing.T) {
	node := &Node{gate: newGate(2)}
	stop, stopped := make(chan struct{}), make(chan struct{})
	close(stopped)
	running, end := make(chan struct{}), make(chan struct{})
	turn := node.NewTurn(func() <-chan struct{} { return stop })
	go func() {
		<-running
		close(stop)
	}()
	if turn.Do(func() { close(running); <-end }) {
		t.Fatal("it has waited to the end")
	}
	turn.Leave()
	other := node.NewTurn(func() <-chan struct{} { return stopped })
	if other.Enter(); other.inside {
		t.Error("the place was free while the function ran")
	}
	close(end)
	patient := node.NewTurn(func() <-chan struct{} { return nil })
	patient.Enter() // waits until it is free
	patient.Leave()
}

// What goes wrong in a function goes wrong where the session catches it.
func TestDoPanics(t *testing.T) {
	defer func() {
		if p := recover(); p != "oh" {
			t.Errorf("%v", p)
		}
	}()
	turn := (&Node{gate: newGate(2)}).NewTurn(func() <-chan struct{} { return nil })
	defer turn.Leave()
	turn.Do(func() { panic("oh") })
}

// Work that is known to take its time never ticks, so the session must hear of it before, even if a place is free.
func TestEnterTellsTheSession(t *testing.T) {
	told := 0
	turn := NewNode(1, 1, 2).NewTurn(func() <-chan struct{} { told++; return nil })
	for statements := 1; statements <= 2; statements++ {
		turn.Begin()
		turn.Enter()
		turn.Leave()
		if turn.Enter(); told != statements {
			t.Errorf("told %d times of %d statements", told, statements)
		}
	}
}
