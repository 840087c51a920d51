package daemon

import (
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

// Loading data leaves much garbage behind: decoded log entries, and the parts of the state that were copied while a
// snapshot was written. Go frees it only in the next garbage collection, which is two minutes away if the server has
// stopped allocating, and then keeps most of the pages for reuse. seqd therefore returns unused memory to the OS when
// a burst of allocations is over.
const (
	burstBytes    = 64 << 20 // Minimum allocations since the last release, and minimum size of the heap.
	quietInterval = 2 * time.Second
	quietBytes    = 2 << 20 // A burst is over when the process allocates less than this within quietInterval.
)

// heapSample is a reading of the runtime's metrics.
type heapSample struct {
	allocated   uint64 // Bytes allocated since the process started.
	collections uint64 // Number of garbage collections that the runtime itself started.
	retained    uint64 // Bytes of the heap that have not been returned to the OS.
}

func sampleHeap() heapSample {
	s := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/gc/cycles/automatic:gc-cycles"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(s)
	return heapSample{
		s[0].Value.Uint64(),
		s[1].Value.Uint64(),
		s[2].Value.Uint64() + s[3].Value.Uint64() + s[4].Value.Uint64(),
	}
}

// releaser returns memory to the OS after a burst of allocations. It forces at most one garbage collection for each
// automatic one, and none while the process keeps allocating.
type releaser struct {
	sample   func() heapSample
	sleep    func(time.Duration)
	release  func()
	released heapSample // The reading before the last release.
}

// releaseAfterBursts starts a releaser for the rest of the process's lifetime. Only a garbage collection wakes it, so
// it uses no CPU time on an idle server. It does nothing if GOGC is set in the environment.
var releaseAfterBursts = sync.OnceFunc(func() {
	if os.Getenv("GOGC") != "" {
		return
	}

	wake := make(chan struct{}, 1)
	afterEachCollection(func() bool {
		select {
		case wake <- struct{}{}:
		default:
		}
		return true
	})

	go func() {
		r := &releaser{sample: sampleHeap, sleep: time.Sleep, release: debug.FreeOSMemory}
		for range wake {
			r.collected()
		}
	}()
})

// collected handles a garbage collection. If the collection is part of a burst, it blocks until the burst is over.
func (r *releaser) collected() {
	now := r.sample()
	if now.collections == r.released.collections || now.allocated-r.released.allocated < burstBytes {
		return
	}

	for quiet := false; !quiet; {
		before := now
		r.sleep(quietInterval)
		now = r.sample()
		quiet = now.allocated-before.allocated < quietBytes
	}

	if now.retained >= burstBytes {
		r.released = now
		r.release()
	}
}
