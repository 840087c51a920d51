package lease

import (
	"testing"
	"testing/synctest"
	"time"
)

// withCacheLeases runs a test in virtual time, with an empty table whose clock starts at 0.
func withCacheLeases(t *testing.T, test func(*testing.T, *CacheLeases)) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		test(t, NewCacheLeases(func() time.Duration { return time.Since(began) }))
	})
}

// TestChangeWaitsForCacheLeases checks how long the change with log index 5 waits, and how long any lease remains.
func TestChangeWaitsForCacheLeases(t *testing.T) {
	registerAt := func(at time.Duration, g *CacheLeases, node, applied uint64) {
		time.AfterFunc(at, func() { g.Register(node, applied, testD) })
	}
	for _, x := range []struct {
		name       string
		prepare    func(*CacheLeases)
		left, wait time.Duration
	}{
		{"no leases", func(*CacheLeases) {}, 0, 0},
		{"node has applied the change", func(g *CacheLeases) { g.Register(1, 5, testD) }, testD, 0},
		{"node is silent", func(g *CacheLeases) { g.Register(1, 4, testD) }, testD, testD},
		{"shorter renewal", func(g *CacheLeases) {
			g.Register(1, 4, testD)
			g.Register(1, 4, ms)
		}, testD, testD},
		{"late report of an older index", func(g *CacheLeases) {
			g.Register(1, 5, testD)
			g.Register(1, 4, testD)
		}, testD, 0},
		{"nodes report", func(g *CacheLeases) {
			g.Register(1, 4, testD)
			g.Register(2, 4, testD)
			registerAt(100*ms, g, 2, 5)
			registerAt(300*ms, g, 1, 6)
		}, testD, 300 * ms},
		{"lagging node renews", func(g *CacheLeases) {
			g.Register(1, 3, testD)
			registerAt(100*ms, g, 1, 4)
		}, testD, testD},
		{"earlier leader", func(g *CacheLeases) {
			g.Open(2 * testD)
			g.Register(1, 5, testD)
		}, 2 * testD, 2 * testD},
		{"two earlier leaders", func(g *CacheLeases) {
			g.Open(2 * testD)
			g.Open(testD)
		}, 2 * testD, 2 * testD},
		{"own earlier term", func(g *CacheLeases) {
			g.Register(1, 4, testD)
			g.Open(0)
		}, testD, testD},
	} {
		t.Run(x.name, func(t *testing.T) {
			withCacheLeases(t, func(t *testing.T, g *CacheLeases) {
				x.prepare(g)
				if left := g.Left(); left != x.left {
					t.Errorf("Left = %v, want %v", left, x.left)
				}
				if ok := g.Wait(5, nil); !ok || g.now() != x.wait {
					t.Errorf("Wait returned %t after %v, want true after %v", ok, g.now(), x.wait)
				}
			})
		})
	}
}

func TestStoppedWaitFails(t *testing.T) {
	withCacheLeases(t, func(t *testing.T, g *CacheLeases) {
		g.Register(1, 4, testD)
		stop := make(chan struct{})
		time.AfterFunc(ms, func() { close(stop) })
		if ok := g.Wait(5, stop); ok || g.now() != ms {
			t.Errorf("Wait returned %t after %v, want false after %v", ok, g.now(), ms)
		}
	})
}

func TestDisabledTableIssuesNoLeases(t *testing.T) {
	withCacheLeases(t, func(t *testing.T, g *CacheLeases) {
		g.SetDisabled(true)
		if !g.Disabled() || g.Register(1, 4, testD) || g.Left() != 0 {
			t.Error("a disabled table has issued a lease")
		}
		g.SetDisabled(false)
		if g.Disabled() || !g.Register(1, 4, testD) {
			t.Error("the table issues no leases after it was enabled again")
		}
	})
}
