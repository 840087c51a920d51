package admin

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"seqd/raftfsm/peer"
)

// Offline describes how long this node can serve its offline sequences without a leader.
type Offline struct {
	Sequences   []OfflineSequence // Empty on a single node.
	Unconfirmed int               // Number of committed changes that some node may not have applied yet.
}

// OfflineSequence is the state of a sequence with the label option offline on this node.
type OfflineSequence struct {
	Database, Schema, Name string
	Period                 time.Duration // The value of the option.
	Lease                  time.Duration // Time left on the offline lease; 0 if it has expired.
	Cached                 uint64        // Number of values in the node cache.
	Lasts                  time.Duration // How long the node cache lasts at the rate of the whole cluster.
	Limited                bool          // --prelog-max or the remaining range keeps the cache below its target size.
}

// Serves reports whether the node can return a value of the sequence without a leader.
func (s *OfflineSequence) Serves() bool { return s.Lease > 0 && s.Cached > 0 }

// Remaining returns how long the node can continue to serve the sequence without a leader.
func (s *OfflineSequence) Remaining() time.Duration {
	if !s.Serves() {
		return 0
	}
	return min(s.Lease, s.Lasts)
}

// TooSmall reports whether a limit keeps the node cache from lasting for the period. It is false for a cache that
// only awaits a refill.
func (s *OfflineSequence) TooSmall() bool { return s.Limited && (s.Lasts < s.Period || s.Cached == 0) }

// remaining returns how long the node can continue to serve all of the sequences. There must be at least one.
func (o *Offline) remaining() time.Duration {
	least := o.Sequences[0].Remaining()
	for i := range o.Sequences {
		least = min(least, o.Sequences[i].Remaining())
	}
	return least
}

// maxOfflineShown is the maximum number of offline sequences that get their own metrics.
const maxOfflineShown = 100

// shown returns the sequences that get their own metrics, starting with those that have a problem. The order does
// not depend on the remaining time, because every scrape would then select different time series.
func (o *Offline) shown() []*OfflineSequence {
	list := make([]*OfflineSequence, len(o.Sequences))
	for i := range list {
		list[i] = &o.Sequences[i]
	}

	slices.SortFunc(list, func(a, b *OfflineSequence) int {
		return cmp.Or(cmp.Compare(boolValue(a.Serves()), boolValue(b.Serves())),
			cmp.Compare(boolValue(b.TooSmall()), boolValue(a.TooSmall())),
			cmp.Compare(a.Database, b.Database), cmp.Compare(a.Schema, b.Schema), cmp.Compare(a.Name, b.Name))
	})

	return list[:min(len(list), maxOfflineShown)]
}

var (
	offlineCountDesc = prometheus.NewDesc("seqd_offline_sequences",
		"Number of sequences that have the option offline.", nil, nil)
	offlineLeastDesc = prometheus.NewDesc("seqd_offline_remaining_seconds",
		"Seconds for which this node could continue to serve all offline sequences without a leader.", nil, nil)
	offlineSmallDesc = prometheus.NewDesc("seqd_offline_caches_too_small",
		"Number of offline sequences whose cached values on this node would run out before the offline period ends.",
		nil, nil)
	offlineUnconfirmedDesc = prometheus.NewDesc("seqd_offline_unconfirmed_changes",
		"Number of committed changes to offline sequences, and node removals, that some node has not confirmed yet. A node whose offline lease has expired does not count.", nil, nil)
	offlineRemainingDesc = sequenceDesc("offline_remaining_seconds",
		"Seconds for which this node could continue to serve the sequence without a leader.")
	offlinePeriodDesc = sequenceDesc("offline_period_seconds", "The sequence's offline period, in seconds.")
	offlineCacheDesc  = sequenceDesc("offline_cache_seconds",
		"Seconds for which this node's cache would last at the allocation rate of the whole cluster, up to 1.25 offline periods.")
	offlineValuesDesc = sequenceDesc("offline_cached_values",
		"Number of the sequence's values in this node's cache. They are skipped if the node crashes.")

	offlineDescs = []*prometheus.Desc{offlineCountDesc, offlineLeastDesc, offlineSmallDesc, offlineUnconfirmedDesc,
		offlineRemainingDesc, offlinePeriodDesc, offlineCacheDesc, offlineValuesDesc}
)

// collect emits the offline metrics. It emits nothing for a cluster that does not use the option.
func (o *Offline) collect(emit func(d *prometheus.Desc, value float64, labels ...string)) {
	if len(o.Sequences) > 0 || o.Unconfirmed > 0 {
		emit(offlineUnconfirmedDesc, float64(o.Unconfirmed))
	}
	if len(o.Sequences) == 0 {
		return
	}

	var tooSmall float64
	for i := range o.Sequences {
		tooSmall += boolValue(o.Sequences[i].TooSmall())
	}

	emit(offlineCountDesc, float64(len(o.Sequences)))
	emit(offlineLeastDesc, o.remaining().Seconds())
	emit(offlineSmallDesc, tooSmall)

	for _, s := range o.shown() {
		emit(offlineRemainingDesc, s.Remaining().Seconds(), s.Database, s.Schema, s.Name)
		emit(offlinePeriodDesc, s.Period.Seconds(), s.Database, s.Schema, s.Name)
		emit(offlineCacheDesc, s.Lasts.Seconds(), s.Database, s.Schema, s.Name)
		emit(offlineValuesDesc, float64(s.Cached), s.Database, s.Schema, s.Name)
	}
}

// offlineReadiness returns the response of /readyz?offline. Unlike /readyz, it also reports a node as ready if the
// node can serve every offline sequence without a leader.
func offlineReadiness(s State) (status int, text string) {
	status, text = readiness(s)
	if status == http.StatusOK || s.Health.Reason == peer.ReasonStopping || s.CatchingUp || s.Offline == nil {
		return status, text
	}

	o := s.Offline()
	if len(o.Sequences) == 0 {
		return status, text
	}

	for _, x := range o.Sequences {
		if !x.Serves() {
			problem := "has no cached values"
			if x.Lease <= 0 {
				problem = "has no valid offline lease"
			}
			return status, fmt.Sprintf("%s; sequence %q in database %q %s",
				text, x.Schema+"."+x.Name, x.Database, problem)
		}
	}

	return http.StatusOK, fmt.Sprintf("ok: can serve offline sequences for %v; %s",
		o.remaining().Round(100*time.Millisecond), text)
}
