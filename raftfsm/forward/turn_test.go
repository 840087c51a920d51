package forward

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/engine"
	"seqd/raftfsm/allocator"
)

// distantFollower returns the leader's and a follower's handle of a sequence. The follower has measured the round trip.
func distantFollower(t *testing.T, roundTrip time.Duration) (near, far *Sequence) {
	c := newCluster(t, 2, nil)
	c.connect = func(from *fakeNode, addr string) Client {
		return clientFunc(func(ctx context.Context, kind byte, body []byte) ([]byte, error) {
			time.Sleep(roundTrip / 2)
			defer time.Sleep(roundTrip / 2)
			return c.dialDirect(from, addr).Call(ctx, kind, body)
		})
	}

	c.lead(0)
	near = c.nodes[0].create(t, "s", nil)
	far = near.at(t, c.nodes[1])
	must.OK(t, far.b.AwaitCurrent(t.Context()))
	return near, far
}

// TestDistantFollowerTakesBlock makes another round trip between the two calls, as a function with an INSERT does.
func TestDistantFollowerTakesBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 150 * time.Millisecond
		near, far := distantFollower(t, roundTrip)

		var plain sync.WaitGroup
		defer plain.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()

		plain.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
				value(t, near, 2)
			}
		})

		for range 5 {
			turn, err := far.Turn(ctx, 1, engine.TurnNext)
			must.OK(t, err)
			time.Sleep(roundTrip)

			r, err := far.Swap(ctx, 1, blockOf(turn.Block.Last, turn.Block.Last+100))
			if err != nil || r.Outcome != engine.Swapped {
				t.Errorf("got %+v, %v after %+v", r, err, turn)
			}
		}
	})
}

func TestTurnLengthFollowsRoundTrip(t *testing.T) {
	for roundTrip, want := range map[time.Duration]time.Duration{
		0:                      100 * time.Millisecond,
		150 * time.Millisecond: 700 * time.Millisecond,
		400 * time.Millisecond: allocator.MaxTurn,
	} {
		synctest.Test(t, func(t *testing.T) {
			near, far := distantFollower(t, roundTrip)
			value(t, near, 2)
			lasts := func(s *Sequence) time.Duration {
				_, err := s.Turn(t.Context(), 1, engine.TurnRead)
				must.OK(t, err)
				began := time.Now()
				value(t, near, 2)
				return time.Since(began)
			}

			if got := roundTrip/2 + lasts(far); got != want {
				t.Errorf("with a round trip of %v, the follower's turn has lasted for %v, want %v", roundTrip, got, want)
			}
			if got := lasts(near); got != turnBase {
				t.Errorf("the leader's turn has lasted for %v, want %v", got, turnBase)
			}
		})
	}
}

func TestRoundTripRisesAtOnceAndFallsGradually(t *testing.T) {
	var b Backend
	for _, step := range []struct{ measured, want time.Duration }{
		{10, 10}, {80, 80}, {10, 40}, {10, 20}, {15, 15}, {time.Hour, allocator.MaxTurn},
	} {
		b.noteRoundTrip(step.measured)
		if got := time.Duration(b.roundTrip.Load()); got != step.want {
			t.Errorf("after %v, the estimate is %v, want %v", step.measured, got, step.want)
		}
	}
}

// Sessions on different nodes can have the same process ID.
func TestTurnBelongsToOneSession(t *testing.T) {
	onEachNode(t, func(t *testing.T, c *fakeCluster, s *Sequence) {
		namesake := s.at(t, c.nodes[2])
		turn, err := s.Turn(t.Context(), 1, engine.TurnRead)
		must.OK(t, err)

		namesake.EndTurn(1, turn.Turn)
		began := time.Now()
		time.AfterFunc(turnBase/2, func() { s.EndTurn(1, turn.Turn) })
		_, err = namesake.Turn(t.Context(), 1, engine.TurnContinue)
		if waited := time.Since(began); err != nil || waited != turnBase/2 {
			t.Errorf("got %v after %v, want a value when the turn is ended after %v", err, waited, turnBase/2)
		}
	})
}
