package allocator

import (
	"context"
	"slices"
)

// task is a function that runs on the flush goroutine, so that no reservation is in flight while it runs.
type task struct {
	run  func()
	done chan struct{}
	err  error // Why the task was not run; nil if it was.
}

func (e *task) end(err error) {
	e.err = err
	close(e.done)
}

// runOnFlusher runs a function on the goroutine that proposes reservations, and waits for the function to return.
// An error means that the function was not started. Canceling ctx has no effect once that goroutine has taken the
// function from its queue.
func (a *Allocator) runOnFlusher(ctx context.Context, run func()) error {
	e := &task{run: run, done: make(chan struct{})}
	a.submit(func(d *workQueue) { d.tasks = append(d.tasks, e) })
	select {
	case <-e.done:
		return e.err
	case <-ctx.Done():
	}
	if a.work.withdraw(e) {
		return canceled(ctx)
	}
	<-e.done
	return e.err
}

// withdraw removes a task from the queue. It returns false if the task has already been taken.
func (d *workQueue) withdraw(e *task) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	i := slices.Index(d.tasks, e)
	if i >= 0 {
		d.tasks = slices.Delete(d.tasks, i, i+1)
	}
	return i >= 0
}
