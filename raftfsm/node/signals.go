package node

import (
	"context"
	"sync"
	"time"
)

// changes wakes the goroutines that wait on the channel from Node.LeaderChanged.
type changes struct {
	mu sync.Mutex
	ch chan struct{}
}

func (c *changes) next() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ch == nil {
		c.ch = make(chan struct{})
	}
	return c.ch
}

func (c *changes) notify() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ch != nil {
		close(c.ch)
		c.ch = nil
	}
}

// signal wakes the goroutine that receives from a channel with a capacity of 1, unless a signal is pending.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// untilClosed is a context that is canceled when the channel is closed.
type untilClosed <-chan struct{}

func (untilClosed) Deadline() (time.Time, bool) { return time.Time{}, false }
func (c untilClosed) Done() <-chan struct{}     { return c }
func (untilClosed) Value(any) any               { return nil }

func (c untilClosed) Err() error {
	select {
	case <-c:
		return context.Canceled
	default:
		return nil
	}
}
