package gather

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// service is a queue whose batches take a fixed time.
type service struct {
	queue  Queue[struct{}]
	batch  time.Duration
	pauses bool

	mu        sync.Mutex
	batches   int
	latencies []time.Duration
}

func (s *service) call() {
	began := time.Now()
	t := &Ticket[struct{}]{}
	if s.queue.Add(t, 1, nil) {
		go s.send()
	}

	t.Await(context.Background(), nil)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.latencies = append(s.latencies, time.Since(began))
}

func (s *service) send() {
	for batch := s.queue.Take(1000); len(batch) > 0; batch = s.queue.Take(1000) {
		time.Sleep(s.batch)
		s.mu.Lock()
		s.batches++
		s.mu.Unlock()

		for _, t := range batch {
			t.Complete(nil)
		}

		if s.pauses {
			s.queue.Pause()
		}
	}
}

// independent makes calls at random times, and returns their mean latency and its 99th percentile.
func independent(t *testing.T, s *service, perBatch float64) (mean, p99 float64) {
	synctest.Test(t, func(*testing.T) {
		var calls sync.WaitGroup
		rng := rand.New(rand.NewPCG(1, 1))
		for range int(2000 * max(perBatch, 2)) {
			time.Sleep(time.Duration(rng.ExpFloat64() * float64(s.batch) / perBatch))
			calls.Go(s.call)
		}
		calls.Wait()
		time.Sleep(time.Second)
	})

	slices.Sort(s.latencies)
	for _, d := range s.latencies {
		mean += float64(d) / float64(len(s.latencies))
	}

	return mean, float64(s.latencies[len(s.latencies)*99/100])
}

func TestIndependentClientsAreNotDelayed(t *testing.T) {
	for _, batch := range []time.Duration{200 * time.Microsecond, 1200 * time.Microsecond} {
		for _, perBatch := range []float64{0.4, 1, 2.4, 5} {
			mean, p99 := independent(t, &service{batch: batch, pauses: true}, perBatch)
			bestMean, bestP99 := independent(t, &service{batch: batch}, perBatch)
			if mean > 1.02*bestMean || p99 > 1.05*bestP99 {
				t.Errorf("with %v calls per batch of %v, pauses multiply the mean latency by %.2f and p99 by %.2f",
					perBatch, batch, mean/bestMean, p99/bestP99)
			}
		}
	}
}

// TestLoopingClientsShareABatch lets the clients return one after another, as if one thread served them.
func TestLoopingClientsShareABatch(t *testing.T) {
	for _, batch := range []time.Duration{200 * time.Microsecond, 1200 * time.Microsecond} {
		for _, clients := range []int{8, 32} {
			s := &service{batch: batch, pauses: true}
			synctest.Test(t, func(*testing.T) {
				var all sync.WaitGroup
				thread := make(chan struct{}, 1)
				for range clients {
					all.Go(func() {
						for range 200 {
							thread <- struct{}{}
							time.Sleep(15 * time.Microsecond)
							<-thread
							s.call()
						}
					})
				}

				all.Wait()
				time.Sleep(time.Second)
			})

			if s.batches > 260 {
				t.Errorf("200 calls of each of %d clients took %d batches of %v", clients, s.batches, batch)
			}
		}
	}
}
