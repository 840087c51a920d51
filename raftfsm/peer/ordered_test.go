package peer

import (
	"context"
	"errors"
	"testing"
)

// TestOrdered gives one node two connections, as if the receiver had not noticed that the first one is broken.
func TestOrdered(t *testing.T) {
	for name, x := range map[string]struct {
		node   string
		body   int
		closes bool
	}{
		"newer connection": {"a", 0, true},
		"large request":    {"a", bulkBody + 1, false},
		"other node":       {"c", 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			b := listen(t, node("b"))
			running := make(chan context.Context, 1)
			b.Handle(StreamRPC, Ordered(func(ctx context.Context, from Identity, kind byte, body []byte) ([]byte, error) {
				if kind == kindBlock {
					running <- ctx
				}
				return echo(ctx, from, kind, body)
			}))

			old := listen(t, node("a")).Client(b.Addr(), StreamRPC)
			ctx := soon(t)
			go func() { _, _ = old.Call(ctx, kindBlock, nil) }()

			select {
			case first := <-running:
				_, err := listen(t, node(x.node)).Client(b.Addr(), StreamRPC).Call(ctx, kindEcho, make([]byte, x.body))
				if err != nil || (first.Err() != nil) != x.closes {
					t.Errorf("the later call returned %v, and the context of the earlier one has the error %v",
						err, first.Err())
				}
			case <-ctx.Done():
				t.Fatal("the first call did not arrive")
			}
		})
	}
}

// TestOrderedCancelsLateCall checks a call that is read from an old connection after the newer one has been used.
func TestOrderedCancelsLateCall(t *testing.T) {
	h := Ordered(func(ctx context.Context, _ Identity, _ byte, _ []byte) ([]byte, error) { return nil, ctx.Err() })
	old, endOld := newConnContext(t.Context())
	defer endOld()

	newer, endNewer := newConnContext(t.Context())
	defer endNewer()

	for _, x := range []struct {
		ctx  context.Context
		want error
	}{{newer, nil}, {old, context.Canceled}, {newer, nil}} {
		if _, err := h(x.ctx, node("a"), kindEcho, nil); !errors.Is(err, x.want) {
			t.Errorf("got %v, want %v", err, x.want)
		}
	}
}
