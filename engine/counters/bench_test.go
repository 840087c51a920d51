package counters

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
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

// BenchmarkLoad stores three million random names in arrays, as keys and as requests. Only the first two kinds of names
// can be packed.
func BenchmarkLoad(b *testing.B) {
	const count, batch = 3_000_000, 4000

	for _, kind := range []struct {
		name string
		of   func(uuid string) string
	}{
		{"UUID", func(uuid string) string { return uuid }},
		{"prefix", func(uuid string) string { return "order:" + uuid }},
		{"uppercase", strings.ToUpper},
		{"own prefix", func(uuid string) string { return uuid[30:] + uuid }},
		{"long", func(uuid string) string { return uuid + strings.Repeat("x", 100) }},
		{"short", func(uuid string) string { return uuid[24:] }},
	} {
		for _, as := range []string{"keys", "requests"} {
			b.Run(kind.name+"/"+as, func(b *testing.B) {
				rng := rand.New(rand.NewPCG(1, 1))
				names := make([]string, batch)
				keys, requests := names, []string(nil)
				if as == "requests" {
					keys, requests = slices.Repeat([]string{"acme/2026"}, batch), names
				}

				before := liveHeap()
				s := &Set{}
				var elapsed time.Duration
				for n := range count / batch {
					if n == count/batch/2 {
						s.Tick(1) // From now on, each request is also searched for in the older generation.
					}

					for i := range names {
						names[i] = kind.of(randomUUID(rng))
					}

					began := time.Now()
					_, _ = s.Allocate(rules, keys, requests)
					elapsed += time.Since(began)
				}

				b.ReportMetric(float64(elapsed.Nanoseconds())/count, "ns/op")
				b.ReportMetric((liveHeap()-before)/count, "B/name")
				runtime.KeepAlive(s)
			})
		}
	}
}
