package daemon

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// By default, Go lets the heap grow to twice the live data before it collects garbage. With a million sequences,
// that wastes a lot of memory. seqd therefore lowers GOGC as the live heap grows. This costs little, because seqd
// creates little garbage.
//
// For a tiny heap, seqd raises GOGC instead. Each collection delays calls for about 10 ms however small the heap is, so
// one per second would show in the 99th percentile.
const (
	minSpare   = 24 << 20 // Bytes of garbage that a tiny heap may have, unless that exceeds maxPercent.
	maxPercent = 400      // Go also multiplies its minimum heap size, 4 MiB, by GOGC.
	smallHeap  = 48 << 20 // From minSpare up to this many live bytes, GOGC is 100.
	spareShare = 8        // For live data beyond smallHeap, allow 1 byte of garbage per 8 live bytes.
	minChange  = 5        // GOGC is updated only if it would change by at least this much.
)

// gcPercent returns the GOGC value for a heap with the given number of live bytes.
func gcPercent(live uint64) int {
	if live <= smallHeap {
		return int(min(max(100, minSpare*100/max(live, 1)), maxPercent))
	}
	spare := smallHeap + (live-smallHeap)/spareShare
	return int(spare * 100 / live)
}

// collector tunes Go's garbage collector. After each collection, it adjusts GOGC to the size of the live heap.
type collector struct {
	sample   [1]metrics.Sample
	percent  int
	pressure *pressure
	set      func(int) int
}

// tuneCollector starts adjusting GOGC after each garbage collection, for the rest of the process's lifetime. It
// does nothing if GOGC is set in the environment.
var tuneCollector = sync.OnceFunc(func() {
	if os.Getenv("GOGC") != "" {
		return
	}
	c := &collector{percent: 100, set: debug.SetGCPercent}
	c.sample[0].Name = "/gc/heap/live:bytes"
	c.await()
})

// await arranges for GOGC to be adjusted after each garbage collection.
func (c *collector) await() {
	afterEachCollection(func() bool {
		c.collected()
		return true
	})
}

// afterEachCollection calls f after each garbage collection until f returns false. It sets a finalizer on an
// unreachable object, so f must not block.
func afterEachCollection(f func() bool) {
	// The object must contain a pointer. Otherwise Go's allocator could pack it together with other tiny objects,
	// and the finalizer would not run until all of them were unreachable.
	type sentinel struct{ f func() bool }
	runtime.SetFinalizer(&sentinel{f}, func(s *sentinel) {
		if s.f() {
			afterEachCollection(s.f)
		}
	})
}

func (c *collector) collected() {
	metrics.Read(c.sample[:])
	c.pressure = lastPressure.Load()
	c.adjust(c.sample[0].Value.Uint64())
}

func (c *collector) adjust(live uint64) {
	percent := c.pressure.raiseGCPercent(gcPercent(live), live)
	if max(percent-c.percent, c.percent-percent) < minChange {
		return
	}
	c.percent = percent
	c.set(percent)
}

// configureCollector configures the garbage collector. It must run before the node loads its data, because replaying
// the Raft log creates much garbage, and Go's defaults would let the heap grow to twice the size of the data.
func configureCollector() {
	limitHeap()
	tuneCollector()
	releaseAfterBursts()
}
