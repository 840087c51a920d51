package server

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestIdleGC checks that a collection runs after a burst of sessions has ended, but not for a trickle of them.
func TestIdleGC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var collections atomic.Int64
		s := &idleGC{quiet: time.Second, collect: func() { collections.Add(1) }}
		defer s.stop()

		for range 3 {
			s.count(idleGCMinSessions - 1)
			time.Sleep(2 * s.quiet)
		}

		for range 2 * idleGCMinSessions {
			s.count(1)
			time.Sleep(s.quiet / 2)
		}

		if n := collections.Load(); n > 0 {
			t.Errorf("%d collections ran before a burst was over", n)
		}

		time.Sleep(time.Minute)
		if collections.Load() != 1 {
			t.Errorf("%d collections ran after the burst", collections.Load())
		}
	})
}
