package daemon

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// By default, Go lets the heap grow to twice the live data before it collects garbage. With a million sequences
// that wastes a lot of memory, because seqd creates little garbage. So GOGC is lowered as the live heap grows.
const (
	smallHeap  = 48 << 20 // Up to this many live bytes, GOGC is 100.
	spareShare = 8        // Above smallHeap, the headroom grows by an eighth of the live data.
	minChange  = 5        // Smallest change of GOGC that is applied.
)

// gcPercent returns the GOGC value for a heap with the given number of live bytes.
func gcPercent(live uint64) int {
	if live <= smallHeap {
		return 100
	}
	spare := smallHeap + (live-smallHeap)/spareShare
	return int(spare * 100 / live)
}

// collector adjusts GOGC after each garbage collection, based on the size of the live heap.
type collector struct {
	sample  [1]metrics.Sample
	percent int
	set     func(int) int
}

// tuneCollector starts a collector for the lifetime of the process. It does nothing if GOGC is set in the
// environment.
var tuneCollector = sync.OnceFunc(func() {
	if os.Getenv("GOGC") != "" {
		return
	}
	c := &collector{percent: 100, set: debug.SetGCPercent}
	c.sample[0].Name = "/gc/heap/live:bytes"
	c.await()
})

// await arranges for collected to be called after the next garbage collection, by setting a finalizer on an
// unreachable object.
func (c *collector) await() {
	// The object contains a pointer so that the tiny allocator does not combine it with others, which could delay
	// the finalizer.
	runtime.SetFinalizer(&struct{ self *collector }{c}, func(*struct{ self *collector }) {
		c.collected()
		c.await()
	})
}

func (c *collector) collected() {
	metrics.Read(c.sample[:])
	c.adjust(c.sample[0].Value.Uint64())
}

func (c *collector) adjust(live uint64) {
	percent := gcPercent(live)
	if max(percent-c.percent, c.percent-percent) < minChange {
		return
	}
	c.percent = percent
	c.set(percent)
}
