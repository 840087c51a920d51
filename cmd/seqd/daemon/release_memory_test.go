package daemon

import (
	"runtime"
	"testing"
	"time"
)

// TestReleaseAfterBurst counts the forced garbage collections of a simulated process.
func TestReleaseAfterBurst(t *testing.T) {
	var heap heapSample
	busy, releases := 0, 0 // The process keeps allocating for "busy" more intervals.
	r := &releaser{
		sample: func() heapSample { return heap },
		sleep: func(time.Duration) {
			if busy > 0 {
				busy--
				heap.allocated += quietBytes
			}
		},
		release: func() {
			releases++
			if busy > 0 {
				t.Error("memory was released during a burst")
			}
		},
	}

	for _, step := range []struct {
		name                           string
		allocated, automatic, retained uint64
		busy, want                     int
	}{
		{"small heap", burstBytes, 1, burstBytes - 1, 0, 0},
		{"long burst", burstBytes, 1, burstBytes, 50, 1},
		{"the forced collection itself", 0, 0, burstBytes, 0, 0},
		{"periodic collection of an idle server", quietBytes, 1, burstBytes, 0, 0},
		{"second burst", burstBytes, 1, burstBytes, 0, 1},
		{"burst without an automatic collection", burstBytes, 0, burstBytes, 0, 0},
	} {
		heap = heapSample{heap.allocated + step.allocated, heap.collections + step.automatic, step.retained}
		busy = step.busy
		releases = 0
		r.collected()
		if releases != step.want {
			t.Errorf("%s: %d releases, want %d", step.name, releases, step.want)
		}
	}
}

func TestSampleHeap(t *testing.T) {
	before := sampleHeap()
	data := make([]byte, 4<<20)
	if after := sampleHeap(); after.allocated-before.allocated < 4<<20 || after.retained < 4<<20 {
		t.Errorf("allocating 4 MiB changed the sample from %+v to %+v", before, after)
	}
	runtime.KeepAlive(data)
}
