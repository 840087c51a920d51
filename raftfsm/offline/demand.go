package offline

import (
	"math"
	"sync"
	"time"

	"seqd/engine"
	"seqd/raftfsm/lease"
)

// When a node fails, its clients move to another node, which may have been idle. Every node therefore sizes its cache
// for the rate of the whole cluster. Each node counts the values that it returns, and sends the counts with its
// requests for the lease. The leader replies with the sums. Only sequences in use appear in these messages.

// Use is the number of values of a sequence that one node has returned to its sessions.
type Use struct {
	ID     engine.SequenceID
	Count  uint64
	Direct uint64 // The part of Count that came directly from the leader, and not from the node cache.
	Owner  uint32 // Process ID of the session that received the last value.
}

// Rate is the allocation rate of a sequence in the whole cluster.
type Rate struct {
	ID        engine.SequenceID
	PerSecond uint64
}

// PerSecond returns the rate of use during the given window, rounded up.
func (u Use) PerSecond(window time.Duration) uint64 {
	return uint64(min(math.Ceil(float64(u.Count)/window.Seconds()), maxValues))
}

const (
	// minFetches is the smallest number of session caches that a node cache should be able to fill.
	minFetches = 1024
	// maxValues caps rates and sizes, so that their sums cannot overflow.
	maxValues = 1 << 52
	// halfLife is the time in which the assumed rate halves after the load has stopped.
	halfLife = time.Minute
	// reportLifetime is how long a node's measurement counts toward the rate of the cluster.
	reportLifetime = time.Second
)

// rates holds the latest measurement of each node.
type rates struct {
	mu      sync.Mutex
	reports map[string]report // Keyed by node ID.
}

type report struct {
	at, window time.Duration
	uses       []Use
}

// report stores the measurement in q, and returns the sums over all nodes.
func (r *rates) report(q Request, now time.Duration) (list []Rate) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.reports == nil {
		r.reports = map[string]report{}
	}

	r.reports[q.Node] = report{now, q.Window, q.Uses}
	sums := map[engine.SequenceID]uint64{}
	for node, x := range r.reports {
		if now-x.at > reportLifetime {
			delete(r.reports, node)
			continue
		}
		for _, u := range x.uses {
			sums[u.ID] += u.PerSecond(x.window)
		}
	}

	for id, sum := range sums {
		list = append(list, Rate{id, sum})
	}

	return list
}

// Demand is the allocation rate for which a node sizes its cache of one sequence. It follows an increase at once, and
// decays slowly. The zero value is a rate of 0.
type Demand struct {
	peak float64 // Values per second.
	at   time.Duration
}

// Observe records a measured rate.
func (d *Demand) Observe(perSecond uint64, now time.Duration) {
	if rate := float64(perSecond); rate >= d.Rate(now) {
		d.peak = rate
		d.at = now
	}
}

// Rate returns the rate in values per second.
func (d *Demand) Rate(now time.Duration) float64 {
	return d.peak * math.Exp2(-max(now-d.at, 0).Seconds()/halfLife.Seconds())
}

// Target returns the number of values that the node cache should hold, for a sequence with the given period and
// CACHE setting.
func (d *Demand) Target(now, period time.Duration, cache int64) uint64 {
	return max(minFetches*uint64(min(max(cache, 1), maxValues/minFetches)),
		uint64(min(d.Rate(now)*lease.WithMargin(period).Seconds(), maxValues)))
}

// Lasts returns how long the given number of values lasts at the current rate, up to lease.WithMargin(period).
func (d *Demand) Lasts(values uint64, now, period time.Duration) time.Duration {
	if values == 0 {
		return 0
	}

	longest := lease.WithMargin(period)
	if seconds := float64(values) / d.Rate(now); seconds < longest.Seconds() {
		return time.Duration(seconds * float64(time.Second))
	}

	return longest
}
