package counters

import (
	"fmt"
	"runtime"
	"strconv"
	"testing"
	"time"
)

func liveHeap() float64 {
	runtime.GC()
	runtime.GC() // The contents of a sync.Pool survive one collection.
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

func key(i int) string { return strconv.Itoa(10_000_000 + i) }

// BenchmarkKeys measures sets of 8-byte keys: the memory per key, the time of one garbage collection, the time of an
// allocation from a random key, and the time to encode and decode the set.
func BenchmarkKeys(b *testing.B) {
	for _, n := range []int{1_000_000, 10_000_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			before := liveHeap()
			s := &Set{}
			start := time.Now()
			for i := range n {
				s.Load(rules, key(i), 1)
			}

			load := time.Since(start)
			start = time.Now()
			heap := liveHeap() - before
			collection := time.Since(start)
			b.Run("allocate", func(b *testing.B) {
				for i := 0; b.Loop(); i++ {
					_, _ = s.Allocate(rules, []string{key(i * 7919 % n)}, nil)
				}
				b.ReportMetric(heap/float64(n), "B/key")
				b.ReportMetric(float64(s.Bytes())/float64(n), "charged-B/key")
				b.ReportMetric(float64(load.Nanoseconds())/float64(n), "ns/new-key")
				b.ReportMetric(float64(collection.Milliseconds()), "ms/gc")
			})

			b.Run("allocate-array", func(b *testing.B) {
				keys := make([]string, 1000)
				for i := 0; b.Loop(); {
					for j := range keys {
						keys[j] = key(i % n)
						i++
					}
					_, _ = s.Allocate(rules, keys, nil)
				}
			})

			b.Run("allocate-after-snapshot", func(b *testing.B) {
				for i := 0; b.Loop(); i++ {
					s.Snapshot()
					_, _ = s.Allocate(rules, []string{key(i * 7919 % n)}, nil)
				}
			})

			b.Run("encode-and-decode", func(b *testing.B) {
				for b.Loop() {
					if _, err := encode(s).decode(); err != nil {
						b.Fatal(err)
					}
				}
			})
		})
	}
}

// BenchmarkRequests stores requests with IDs as long as a UUID, for one key and for many.
func BenchmarkRequests(b *testing.B) {
	for _, keys := range []int{1, 1000} {
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			before := liveHeap()
			s := &Set{}
			for i := 0; b.Loop(); i++ {
				_, _ = s.AllocateOnce(rules, key(i%keys), "00000000-0000-0000-0000-0000"+key(i))
			}
			b.ReportMetric((liveHeap()-before)/float64(b.N), "B/request")
			b.ReportMetric(float64(s.Bytes())/float64(b.N), "charged-B/request")
		})
	}
}
