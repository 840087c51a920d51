package server

import (
	"testing"
	"time"
)

// TestIdleGC checks that a collection runs after a burst of sessions has ended, but not after only a few sessions.
func TestIdleGC(t *testing.T) {
	collected := make(chan struct{}, 1000)
	s := &idleGC{quiet: time.Hour, collect: func() { collected <- struct{}{} }}
	defer s.stop()
	for range idleGCMinSessions - 1 {
		s.count(1)
	}
	if s.timer != nil {
		t.Error("a few sessions scheduled a garbage collection")
	}
	for range idleGCMinSessions {
		s.count(1)
	}
	if s.timer == nil || len(collected) > 0 {
		t.Error("many sessions should schedule a garbage collection, but not run it immediately")
	}
	s.quiet = time.Millisecond
	s.count(1)
	select {
	case <-collected:
	case <-time.After(time.Minute):
		t.Error("no garbage collection ran after many sessions")
	}
}
