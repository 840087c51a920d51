package server

import (
	"runtime/debug"
	"sync"
	"time"
)

// After many clients have connected, much memory is no longer needed: garbage of start-ups and
// first statements, and stacks that were deep for a moment. When sessions of silent clients shed what
// they can make again, there is even more. Only a garbage collection frees it. But sessions that wait for their clients make no
// garbage, so the next collection may be minutes away.
const (
	settleCrowd = 100                    // fewer sessions, begun or silent, are not worth a collection
	settleQuiet = 500 * time.Millisecond // how long none must begin or fall silent before the collection
)

// settling collects garbage and returns memory to the system when many sessions have begun or given
// memory up. It waits until no more follow: as long as they do, they make so much garbage that Go
// collects it anyway.
type settling struct {
	quiet   time.Duration
	collect func()

	mu      sync.Mutex
	counted int // sessions begun or silent since the last collection
	timer   *time.Timer
}

func newSettling() *settling {
	return &settling{quiet: settleQuiet, collect: func() {
		debug.FreeOSMemory()
		debug.FreeOSMemory() // stacks and pools are given up by one collection and free after the next
	}}
}

// count is called when so many sessions have begun, or given memory up.
func (s *settling) count(sessions int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.counted += sessions; s.counted < settleCrowd {
		return
	}
	if s.timer == nil {
		s.timer = time.AfterFunc(s.quiet, s.settle)
	} else {
		s.timer.Reset(s.quiet)
	}
}

func (s *settling) settle() {
	s.mu.Lock()
	s.counted = 0
	s.mu.Unlock()
	s.collect()
}

// stop makes sure that no collection follows. The server calls it when it closes.
func (s *settling) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer != nil {
		s.timer.Stop()
	}
}
