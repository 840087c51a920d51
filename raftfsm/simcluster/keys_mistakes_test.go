package simcluster

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"seqd/engine"
	"seqd/engine/counters"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/forward"
	"seqd/raftfsm/node"
)

// keyBug is a bug that a run injects between package forward and the node, so that production code needs no switch.
type keyBug int

const (
	noKeyBug       keyBug = iota
	noRequestID           // An Allocate command is resent without its request ID.
	earlyResponse         // The response is sent before the commit.
	lateRequest           // A request is stored by a later log entry than its value.
	wallClockTicks        // Requests age by the leader's wall clock.
)

// pickCall returns the kind of a client's next call. A run with a bug makes only the calls that the bug affects.
func (b keyBug) pickCall(rng *rand.Rand) int {
	switch b {
	case noKeyBug:
		return rng.IntN(callKinds)
	case lateRequest:
		return invoiceCall
	case wallClockTicks:
		return expiringCall
	}

	return singleCall
}

// injectBug gives every process a backend and a server that use a faultyNode. The run's faults must not restart
// processes, because a new process would not have the bug.
func (r *keyRun) injectBug() {
	for _, m := range r.members {
		l, s := m.open()
		n := &faultyNode{Node: s.node, bug: r.bug, promised: map[string]int64{}}
		r.backends[l] = forward.New(forward.Config{Node: n, Dial: l.dial})
		forward.NewServer(n).Register(l.port)
		context.AfterFunc(l.ctx, r.backends[l].Close)
	}

	// An open connection keeps its old server.
	for i, m := range r.members {
		for _, other := range r.members[:i] {
			r.net.reset(m.addr, other.addr)
		}
	}

	time.Sleep(time.Second)
}

// faultyNode is a node that executes Allocate commands with a bug.
type faultyNode struct {
	*node.Node
	bug keyBug

	mu       sync.Mutex
	promised map[string]int64 // The last value of each key that was returned early.
}

// Execute implements forward.Node.
func (n *faultyNode) Execute(
	ctx context.Context, id codec.Request, h allocator.Locks, c engine.Command,
) (engine.Result, error) {
	a, ok := c.(*engine.Allocate)
	switch {
	case !ok:
	case n.bug == noRequestID:
		id = codec.Request{}
	case n.bug == earlyResponse && n.Serving():
		go n.Node.Execute(ctx, id, h, c)
		return n.predict(a), nil
	case n.bug == lateRequest:
		return n.storeLater(ctx, id, a)
	}

	return n.Node.Execute(ctx, id, h, c)
}

// predict returns the result that a command will have if it commits.
func (n *faultyNode) predict(a *engine.Allocate) (r engine.Result) {
	n.mu.Lock()
	defer n.mu.Unlock()

	for _, call := range a.Calls {
		var values []int64
		for _, key := range call.Keys {
			committed, _ := n.Counters(call.ID).Get(key)
			n.promised[key] = max(n.promised[key], committed) + 1
			values = append(values, n.promised[key])
		}
		r.Keys = append(r.Keys, engine.KeyResult{Values: values})
	}

	return r
}

// storeLater allocates the values of new requests in one log entry, and stores the requests in another.
func (n *faultyNode) storeLater(ctx context.Context, id codec.Request, a *engine.Allocate) (engine.Result, error) {
	calls := slices.Clone(a.Calls)
	for i, c := range calls {
		if _, stored := n.Counters(c.ID).Request(c.Keys[0], c.Request); !stored {
			calls[i].Request = ""
			calls[i].Idempotent = false
		}
	}

	r, err := n.Node.Execute(ctx, id, allocator.Locks{}, &engine.Allocate{Calls: calls})
	if err != nil || r.Err != nil {
		return r, err
	}

	change := engine.ChangeKeys{Sequence: calls[0].ID.Sequence}
	for i, c := range a.Calls {
		change.Requests = append(change.Requests, counters.Request{
			Key:   c.Keys[0],
			ID:    c.Request,
			Value: r.Keys[i].Values[0],
		})
	}

	_, err = n.Propose(ctx, &engine.Commit{Database: calls[0].ID.Database, Keys: []engine.ChangeKeys{change}})
	return r, err
}

// tickByWallClock proposes the additional ticks that a leader would propose if it followed its wall clock, and that
// clock occasionally jumped forward.
func (r *keyRun) tickByWallClock() {
	for rng := r.random(); !r.quiet.Load(); time.Sleep(time.Second) {
		m := r.leader()
		if m == nil {
			continue
		}

		if l, s := m.open(); s != nil {
			for jump := time.Duration(rng.IntN(3000)) * time.Millisecond; jump >= tickInterval; jump -= tickInterval {
				_, _ = s.node.Propose(l.ctx, &engine.Tick{}) // The leader may be failing.
			}
		}
	}
}

// TestKeyMistakesAreFound validates the checks of TestKeys: each bug must cause the expected violation within a few
// seeds.
func TestKeyMistakesAreFound(t *testing.T) {
	partitions := []fault{{"isolate", 1, (*nemesis).isolate}}
	for _, x := range []struct {
		name   string
		bug    keyBug
		faults []fault
		want   string
	}{
		{"resent without its request ID", noRequestID, lostAnswers, "missing values"},
		{"response before the commit", earlyResponse, partitions, "twice"},
		{"request stored by a later entry", lateRequest, transfers, "not numbered 1 to n"},
		{"ticks by the wall clock", wallClockTicks, calm, "expired early"},
	} {
		t.Run(x.name, func(t *testing.T) {
			findViolation(t, x.want, func(seed uint64) []string {
				r, _ := simulateKeys(t, seed, x.bug, x.faults)
				return r.failures
			})
		})
	}
}
