package server

import (
	"runtime/debug"
	"sync"
	"time"
)

// Settings for forcing a garbage collection when the server goes idle.
//
// A burst of new connections leaves behind a lot of unused memory: garbage from startup and the first statements,
// and goroutine stacks that grew briefly. Sessions add to it when they become idle and release their caches. Only a
// garbage collection reclaims this memory, but idle sessions do not allocate, so the next automatic collection may
// be minutes away.
const (
	// force a garbage collection only after this many sessions have started or released their caches
	idleGCMinSessions = 100
	idleGCDelay       = 500 * time.Millisecond // a burst is over when no session has started or released its caches for this long
)

// idleGC returns memory to the OS after a burst in which many sessions started or released their caches. It forces
// a garbage collection once the burst is over. During the burst, allocations trigger collections anyway.
type idleGC struct {
	quiet   time.Duration
	collect func()

	mu      sync.Mutex
	counted int // number of sessions that have started or released their caches since the last collection
	timer   *time.Timer
}

func newIdleGC() *idleGC {
	return &idleGC{quiet: idleGCDelay, collect: func() {
		debug.FreeOSMemory()
		debug.FreeOSMemory() // stacks and sync.Pool entries take two collections to be freed
	}}
}

// count records that the given number of sessions have started or released their caches. It schedules a garbage
// collection once the total reaches idleGCMinSessions.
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
