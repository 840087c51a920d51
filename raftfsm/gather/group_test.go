package gather

import (
	"testing"
	"testing/synctest"
	"time"
)

// serve simulates a batch that takes a millisecond and serves the given number of requests. It calls beforePause after
// the results are delivered, but before the sender pauses. The result is the length of the pause.
func serve(g *Group, requests int, beforePause func()) time.Duration {
	for range requests {
		g.Join()
	}

	for range requests {
		g.Leave()
	}

	beforePause()
	began := time.Now()
	g.Pause(time.Millisecond)
	return time.Since(began)
}

// A client that returns before the sender pauses must not be counted twice.
func TestFewClientsAreNeverDelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for clients := 1; clients <= 2; clients++ {
			var g Group
			for range 20 {
				if d := serve(&g, clients, func() { g.Join(); g.Leave() }); d != 0 {
					t.Fatalf("%d clients were delayed by %v", clients, d)
				}
			}
		}
	})
}

func TestPauseEndsWhenClientsReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Group
		d := serve(&g, 32, func() {
			for i := range 32 {
				time.AfterFunc(time.Duration(i+1)*time.Microsecond, g.Join)
			}
		})
		if d != 28*time.Microsecond {
			t.Errorf("the pause lasted for %v, and not until the 28th client", d)
		}

		time.Sleep(time.Second)
	})
}

// Requests that arrive slowly must not wait for maxPause if a batch takes much less time.
func TestLateRequestEndsPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Group
		if d := serve(&g, 32, func() { time.AfterFunc(maxPause/2, g.Join) }); d != maxPause/2 {
			t.Errorf("the pause lasted for %v", d)
		}
	})
}

func TestLargeCrowdKeepsPausing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Group
		for round := range 10 {
			d := serve(&g, 256, func() {
				for range 32 {
					time.AfterFunc(time.Microsecond, g.Join)
				}
			})
			if d == 0 {
				t.Fatalf("no pause in round %d, although each has attracted 32 requests", round)
			}

			for range 32 {
				g.Leave()
			}
		}
	})
}

func TestUselessPausesBecomeRare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Group
		pauses := 0
		for range 1000 {
			d := serve(&g, 32, func() {})
			if d > maxPause {
				t.Fatalf("a pause lasted for %v", d)
			}
			if d > 0 {
				pauses++
			}
		}

		if pauses == 0 || pauses > 15 {
			t.Errorf("%d pauses in 1000 batches whose clients never returned", pauses)
		}
	})
}
