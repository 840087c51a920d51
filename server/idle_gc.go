package server

import (
	"runtime/debug"
	"sync"
	"time"
)

// A burst of new connections leaves much unused memory: garbage from startup and the first statements, and
// goroutine stacks that grew briefly. Idle sessions free more when they trim their caches. Only a garbage
// collection reclaims this memory, but idle sessions do not allocate, so the next automatic collection may be
// minutes away.
const (
	idleGCMinSessions = 100                    // minimum number of started or trimmed sessions that justifies a collection
	idleGCDelay       = 500 * time.Millisecond // time that must pass with no further such session before collecting
)

// idleGC runs a garbage collection and returns memory to the OS after many sessions have started or trimmed their
// caches. It waits until the burst is over, because allocations during the burst trigger collections anyway.
type idleGC struct {
	quiet   time.Duration
	collect func()

	mu      sync.Mutex
	counted int // number of sessions started or trimmed since the last collection
	timer   *time.Timer
}

func newIdleGC() *idleGC {
	return &idleGC{quiet: idleGCDelay, collect: func() {
		debug.FreeOSMemory()
		debug.FreeOSMemory() // stacks and sync.Pool entries take two collections to be freed
	}}
}

// count records that the given number of sessions have started or trimmed their caches.
func (s *idleGC) count(sessions int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.counted += sessions; s.counted < idleGCMinSessions {
		return
	}
	if s.timer == nil {
		s.timer = time.AfterFunc(s.quiet, s.run)
	} else {
		s.timer.Reset(s.quiet)
	}
}

func (s *idleGC) run() {
	s.mu.Lock()
	s.counted = 0
	s.mu.Unlock()
	s.collect()
}

// stop cancels any scheduled collection. It is called when the server closes.
func (s *idleGC) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer != nil {
		s.timer.Stop()
	}
}
