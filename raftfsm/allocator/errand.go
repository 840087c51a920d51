package allocator

import (
	"context"
	"slices"
)

// task is a function for the flusher to run while no reservation is in flight.
type errand struct {
	run  func()
	done chan struct{}
	err  error // Why the task was not run; nil if it was.
}

func (e *errand) end(err error) {
	e.err = err
	close(e.done)
}

// runOnFlusher runs a function on the flusher goroutine and waits for it to return. An error means that the
// function was not started. Canceling ctx has no effect once the flusher has taken the task.
func (a *Allocator) between(ctx context.Context, run func()) error {
	e := &errand{run: run, done: make(chan struct{})}
	a.ask(func(d *due) { d.errands = append(d.errands, e) })
	select {
	case <-e.done:
		return e.err
	case <-ctx.Done():
	}
	if a.due.withdraw(e) {
		return canceled(ctx)
	}
	<-e.done
	return e.err
}

// withdraw removes a task from the queue. It returns false if the task has already been taken.
func (d *due) withdraw(e *errand) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	i := slices.Index(d.errands, e)
	if i >= 0 {
		d.errands = slices.Delete(d.errands, i, i+1)
	}
	return i >= 0
}
