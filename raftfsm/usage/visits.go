package usage

import (
	"context"
	"sync"
	"time"
)

// The other nodes report to the leader about once a second, and the leader keeps each report waiting for
// that long. So it can end the wait when somebody looks at the statistics, and gets new reports at once.

const (
	// visitEvery is how long a report waits at the leader.
	visitEvery = time.Second
	// A node that has not reported for visitLate is not waited for, and others are for visitMost.
	visitLate = 3 * visitEvery
	visitMost = 300 * time.Millisecond
)

type visits struct {
	mu    sync.Mutex
	asked uint64           // counts the looks
	wake  chan struct{}    // closed by the next look; nil: nobody waits for it
	came  chan struct{}    // closed when a report arrives; nil: nobody waits for it
	last  map[uint64]visit // of each gateway
}

type visit struct {
	asked    uint64 // the report was built after this many calls of Gather
	answered uint64 // visits.asked when the report was answered
	at       time.Time
}

// Visit keeps a gateway's report waiting. It returns when somebody looks, when over is closed, or after a
// second.
func (t *Table) Visit(ctx context.Context, gateway uint64, over <-chan struct{}) {
	v := &t.visits
	v.mu.Lock()
	if v.last == nil {
		v.last = map[uint64]visit{}
	}
	built := v.asked
	if last, ok := v.last[gateway]; ok {
		built = last.answered
	}
	v.last[gateway] = visit{built, built, time.Now()}
	defer v.answer(gateway)
	if built < v.asked { // the report may be older than the last Gather, so ask for another one
		v.mu.Unlock()
		return
	}
	if v.came != nil {
		close(v.came)
		v.came = nil
	}
	if v.wake == nil {
		v.wake = make(chan struct{})
	}
	wake := v.wake
	v.mu.Unlock()
	end := time.NewTimer(visitEvery)
	defer end.Stop()
	select {
	case <-wake:
	case <-end.C:
	case <-over:
	case <-ctx.Done():
	}
}

// answer notes that a gateway will build its next report after all calls of Gather so far.
func (v *visits) answer(gateway uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if last, ok := v.last[gateway]; ok {
		last.answered = v.asked
		v.last[gateway] = last
	}
}

// Gather returns when all nodes that report have reported again, or after a moment. It reports whether
// all of them did.
func (t *Table) Gather(ctx context.Context) bool {
	v := &t.visits
	v.mu.Lock()
	defer v.mu.Unlock()
	v.asked++
	asked := v.asked
	if v.wake != nil {
		close(v.wake)
		v.wake = nil
	}
	end := time.NewTimer(visitMost)
	defer end.Stop()
	for !v.complete(asked) {
		if v.came == nil {
			v.came = make(chan struct{})
		}
		came := v.came
		v.mu.Unlock()
		over := false
		select {
		case <-came:
		case <-end.C:
			over = true
		case <-ctx.Done():
			over = true
		}
		v.mu.Lock()
		if over {
			return false
		}
	}
	return true
}

// Leave is called instead of Visit for a report that needs an immediate answer. Gather does not wait for
// the gateway until it visits again.
func (t *Table) Leave(gateway uint64) {
	v := &t.visits
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.last, gateway)
	if v.came != nil {
		close(v.came)
		v.came = nil
	}
}

func (v *visits) complete(asked uint64) bool {
	for _, last := range v.last {
		if last.asked < asked && time.Since(last.at) <= visitLate {
			return false
		}
	}
	return true
}

// reset forgets the visits of an earlier leadership.
func (v *visits) reset() {
	v.mu.Lock()
	defer v.mu.Unlock()
	clear(v.last)
}

// late returns the gateways that do not report any more, once.
func (v *visits) late() (list []uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for gateway, last := range v.last {
		if time.Since(last.at) > visitLate {
			delete(v.last, gateway)
			list = append(list, gateway)
		}
	}
	return list
}
