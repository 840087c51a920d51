package forward

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"seqd/raftfsm/peer"
)

func (n *fakeNode) Term() uint64 {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	return n.c.term
}

// fakeClient is a simulated connection from one node to another.
type fakeClient struct{ from, to *fakeNode }

func (c *fakeCluster) dial(from *fakeNode, addr string) Client {
	if c.connect != nil {
		return c.connect(from, addr)
	}
	return c.dialDirect(from, addr)
}

func (c *fakeCluster) dialDirect(from *fakeNode, addr string) Client {
	i := slices.IndexFunc(c.nodes, func(n *fakeNode) bool { return fmt.Sprint(n.i) == addr })
	return &fakeClient{from, c.nodes[i]}
}

// Call implements Client. Requests may be reordered.
func (x *fakeClient) Call(ctx context.Context, kind byte, body []byte) ([]byte, error) {
	f := x.from.c.faults
	f.sleep()
	if ctx.Err() != nil || x.from.isolated.Load() || f.hits(func(f *faults) int { return f.notSent }) {
		return nil, fmt.Errorf("%w: dropped", peer.ErrNotSent)
	}

	type result struct {
		b   []byte
		err error
	}

	done := make(chan result, 1)
	x.from.c.tasks.Go(func() {
		x.to.mu.Lock()
		paused := x.to.paused
		x.to.mu.Unlock()

		if paused != nil {
			<-paused
		}

		b, err := x.to.server.Handle(ctx, kind, slices.Clone(body))
		f.sleep()
		done <- result{b, err}
	})

	select {
	case r := <-done:
		if d := x.from.freeze.Swap(0); d != 0 {
			x.from.isolated.Store(true)
			time.Sleep(time.Duration(d))
			x.from.isolated.Store(false)
		}

		if f.hits(func(f *faults) int { return f.lost }) {
			return nil, fmt.Errorf("%w: dropped", peer.ErrLost)
		}

		return r.b, r.err

	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", peer.ErrLost, ctx.Err())
	}
}

// intercept passes the calls of one kind through f, which calls send to deliver the request and to get the reply. The
// argument n counts these calls from 0. Call intercept before the cluster has a leader.
func (c *fakeCluster) intercept(kind byte, f func(n int, send func() ([]byte, error)) ([]byte, error)) {
	var calls atomic.Int64
	c.connect = func(from *fakeNode, addr string) Client {
		direct := c.dialDirect(from, addr)
		return clientFunc(func(ctx context.Context, k byte, body []byte) ([]byte, error) {
			send := func() ([]byte, error) { return direct.Call(ctx, k, body) }
			if k != kind {
				return send()
			}
			return f(int(calls.Add(1)-1), send)
		})
	}
}

// delayFirstReply delays the reply to the first call of one kind. The leader handles the request at once.
func (c *fakeCluster) delayFirstReply(kind byte, d time.Duration) {
	c.intercept(kind, func(n int, send func() ([]byte, error)) ([]byte, error) {
		if n == 0 {
			defer time.Sleep(d)
		}
		return send()
	})
}
