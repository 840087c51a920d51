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
	// These constants limit how long Table.Gather waits for reports. It ignores a node whose last report is older
	// than silentAfter, and waits at most gatherTimeout for the other nodes.
	silentAfter   = 3 * pollInterval
	gatherTimeout = 300 * time.Millisecond
)

type longPolls struct {
	mu      sync.Mutex
	asked   uint64              // number of calls to Table.Gather so far
	wake    chan struct{}       // closed by the next call to Table.Gather; nil if no poll is waiting
	arrived chan struct{}       // closed when the next report arrives; nil if there is no waiter
	last    map[uint64]longPoll // most recent poll of each node, keyed by the ID of the node's process
}

type longPoll struct {
	asked    uint64 // how many times Table.Gather had been called when the node created its report
	answered uint64 // how many times Table.Gather had been called when the leader replied
	at       time.Time
}

// LongPoll delays the leader's reply to a node's report. It returns when pollInterval has passed, when Table.Gather
// is called, when the channel in the last argument is closed, or when ctx is done.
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

	// The node may have created this report before the last call to Gather. Reply immediately, so that it sends a
	// fresh one.
	if built < v.asked {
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

// answer records that the leader is replying to a node's report. The node creates its next report only after this
// reply. That next report is therefore newer than every call to Table.Gather so far.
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

// SkipPoll is called instead of LongPoll for a report that needs an immediate reply. Table.Gather then does not
// wait for that node until the node polls again.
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

// late returns the IDs of the node processes whose last report is older than silentAfter, and stops tracking them.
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
