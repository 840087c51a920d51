// Package spare keeps a goroutine for work that is started once per log entry.
//
// A new goroutine has a small stack. Growing it to the depth of a proposal costs more than the proposal itself.
package spare

// Goroutine runs one function after another. The zero value starts a new goroutine for each.
type Goroutine struct {
	tasks chan func()
}

// Start returns a Goroutine, which exits when stop is closed and its current function has returned.
func Start(stop <-chan struct{}) Goroutine {
	g := Goroutine{tasks: make(chan func())}
	go func() {
		for {
			select {
			case f := <-g.tasks:
				f()
			case <-stop:
				return
			}
		}
	}()

	return g
}

// Go is equivalent to the statement "go f()". It starts a new goroutine if g is busy or has exited.
func (g Goroutine) Go(f func()) {
	select {
	case g.tasks <- f:
	default:
		go f()
	}
}
