package usage

import (
	"context"
	"sync"
	"time"
)

// Followers report to the leader by long polling: the leader delays its reply to each report by about a second, and
// the follower then sends the next one. When a client queries the statistics, the leader replies early and so
// receives fresh reports immediately.

const (
	// pollInterval is how long the leader delays its reply to a report.
	pollInterval = time.Second
	// Gather does not wait for a node that has not reported for silentAfter. It waits for the other nodes for at
	// most gatherTimeout.
	silentAfter   = 3 * pollInterval
	gatherTimeout = 300 * time.Millisecond
)

type longPolls struct {
	mu      sync.Mutex
	asked   uint64              // number of calls to Gather so far
	wake    chan struct{}       // closed by the next call to Gather; nil if there is no waiter
	arrived chan struct{}       // closed when the next report arrives; nil if there is no waiter
	last    map[uint64]longPoll // most recent poll of each gateway
}

type longPoll struct {
	asked    uint64 // number of Gather calls that preceded the creation of the report
	answered uint64 // value of longPolls.asked when the leader replied
	at       time.Time
}

// LongPoll delays the reply to a gateway's report. It returns when Gather is called, over is closed, ctx is done,
// or pollInterval has passed.
func (t *Table) LongPoll(ctx context.Context, gateway uint64, over <-chan struct{}) {
	v := &t.polls
	v.mu.Lock()
	if v.last == nil {
		v.last = map[uint64]longPoll{}
	}
	built := v.asked
	if last, ok := v.last[gateway]; ok {
		built = last.answered
	}
	v.last[gateway] = longPoll{built, built, time.Now()}
	defer v.answer(gateway)
	if built < v.asked { // The report may predate the last Gather, so reply immediately to get a new one.
		v.mu.Unlock()
		return
	}
	if v.arrived != nil {
		close(v.arrived)
		v.arrived = nil
	}
	if v.wake == nil {
		v.wake = make(chan struct{})
	}
	wake := v.wake
	v.mu.Unlock()
	end := time.NewTimer(pollInterval)
	defer end.Stop()
	select {
	case <-wake:
	case <-end.C:
	case <-over:
	case <-ctx.Done():
	}
}

// answer records that the leader is replying to a gateway. The gateway's next report will therefore be newer than
// all calls to Gather so far.
func (v *longPolls) answer(gateway uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if last, ok := v.last[gateway]; ok {
		last.answered = v.asked
		v.last[gateway] = last
	}
}

// Gather requests a fresh report from every active node and waits up to gatherTimeout for the reports. It reports
// whether all of them arrived.
func (t *Table) Gather(ctx context.Context) bool {
	v := &t.polls
	v.mu.Lock()
	defer v.mu.Unlock()
	v.asked++
	asked := v.asked
	if v.wake != nil {
		close(v.wake)
		v.wake = nil
	}
	end := time.NewTimer(gatherTimeout)
	defer end.Stop()
	for !v.complete(asked) {
		if v.arrived == nil {
			v.arrived = make(chan struct{})
		}
		came := v.arrived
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

// SkipPoll is called instead of LongPoll for a report that needs an immediate reply. Gather does not wait for the
// gateway until it polls again.
func (t *Table) SkipPoll(gateway uint64) {
	v := &t.polls
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.last, gateway)
	if v.arrived != nil {
		close(v.arrived)
		v.arrived = nil
	}
}

func (v *longPolls) complete(asked uint64) bool {
	for _, last := range v.last {
		if last.asked < asked && time.Since(last.at) <= silentAfter {
			return false
		}
	}
	return true
}

// reset discards the polls recorded during an earlier term as leader.
func (v *longPolls) reset() {
	v.mu.Lock()
	defer v.mu.Unlock()
	clear(v.last)
}

// late removes and returns the gateways that have not reported for silentAfter.
func (v *longPolls) late() (list []uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for gateway, last := range v.last {
		if time.Since(last.at) > silentAfter {
			delete(v.last, gateway)
			list = append(list, gateway)
		}
	}
	return list
}
