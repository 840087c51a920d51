package server

import (
	"runtime/debug"
	"sync"
	"time"

	"seqd/protocol/oneproc"
)

// Settings for forcing a garbage collection when the server goes idle.
//
// A burst of new connections leaves behind a lot of unused memory: garbage from startup and the first statements,
// and goroutine stacks that grew briefly. Sessions add to it when they become idle and release their caches. Only a
// garbage collection reclaims this memory, but idle sessions do not allocate, so the next automatic collection may
// be minutes away.
const (
	// idleGCMinSessions is the number of sessions that must start or release their caches in one burst.
	idleGCMinSessions = 100
	// idleGCDelay is the time without such a session after which a burst is over.
	idleGCDelay = 500 * time.Millisecond
)

// idleGC returns memory to the OS after a burst in which many sessions started or released their caches. It forces
// a garbage collection once the burst is over. During the burst, allocations trigger collections anyway.
//
// The spare connections of a busy pool release their caches all the time. They do not count as a burst, because each
// forced collection delays calls.
type idleGC struct {
	quiet   time.Duration
	collect func()

	mu      sync.Mutex
	counted int       // number of sessions that have started or released their caches in the current burst
	latest  time.Time // when the last of them did so
	timer   *time.Timer
}

func newIdleGC() *idleGC {
	return &idleGC{quiet: idleGCDelay, collect: freeOSMemory}
}

func freeOSMemory() {
	oneproc.Hold()
	defer oneproc.Release()

	debug.FreeOSMemory()
	debug.FreeOSMemory() // stacks and sync.Pool entries take two collections to be freed
}

// count records that the given number of sessions have started or released their caches. It schedules a garbage
// collection once the total reaches idleGCMinSessions.
func (s *idleGC) count(sessions int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if time.Since(s.latest) > s.quiet {
		s.counted = 0
	}

	s.latest = time.Now()
	s.counted += sessions
	if s.counted < idleGCMinSessions {
		return
	}

	if s.timer == nil {
		s.timer = time.AfterFunc(s.quiet, s.collect)
	} else {
		s.timer.Reset(s.quiet)
	}
}

// stop cancels any scheduled collection. It is called when the server closes.
func (s *idleGC) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer != nil {
		s.timer.Stop()
	}
}
