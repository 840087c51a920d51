package daemon

import (
	"context"
	"sync"
	"time"

	"seqd/raftfsm/node"
)

// storageState is the part of a node's state that is read from the file system of the data directory.
type storageState struct {
	node.Status
	free, size uint64 // In bytes; 0 if unknown.
}

func readStorage(n *node.Node) storageState {
	free, size, _ := n.Space()
	return storageState{n.Status(), free, size}
}

// storageTimeout is how long the admin port waits for the file system. It is below the timeout of common probes.
const storageTimeout = 500 * time.Millisecond

// storageReader keeps a hung disk from blocking the admin port. At most one call of read is in progress.
type storageReader struct {
	read func() storageState

	mu      sync.Mutex
	pending context.Context // Done when the call in progress returns or times out; nil if there is no call.
	last    storageState
}

// get returns the current state, or the last known state if the file system does not respond in time.
func (r *storageReader) get() storageState {
	r.mu.Lock()
	if r.pending == nil {
		ctx, done := context.WithTimeout(context.Background(), storageTimeout)
		r.pending = ctx
		go func() {
			defer done()
			state := r.read()
			r.mu.Lock()
			defer r.mu.Unlock()
			r.last = state
			r.pending = nil
		}()
	}

	pending := r.pending
	r.mu.Unlock()

	<-pending.Done()

	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}
