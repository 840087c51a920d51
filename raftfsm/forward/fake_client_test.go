package forward

import (
	"context"
	"fmt"
	"slices"
	"time"

	"seqd/raftfsm/peer"
)

// fakeClient is a simulated connection from one node to another.
type fakeClient struct{ from, to *fakeNode }

func (c *fakeCluster) dial(from *fakeNode, addr string) Client {
	if c.connect != nil {
		return c.connect(from, addr)
	}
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
