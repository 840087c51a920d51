package chaos

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Each change of an offline sequence moves it backward, but a value still shows the epoch that it belongs to. A plain
// sequence has the increment maxEpochs, and epoch n starts at maxEpochs + n, so all epochs cover the same range. A
// shuffled sequence must have the increment 1, so each of its epochs uses positions below those of the previous one.
// A value therefore occurs in only one epoch, and checkUniqueness finds the duplicates within an epoch.
const (
	maxEpochs         = 500
	positionsPerEpoch = maxPositions / maxEpochs
)

// epochStart returns the position at which an epoch of an offline sequence starts.
func epochStart(sequence string, epoch int64) int64 {
	if sequence == offlineShuffled {
		return shuffledRange + (maxEpochs-1-epoch)*positionsPerEpoch
	}
	return maxEpochs + epoch
}

// epochOf returns the epoch of a value of an offline sequence, or false if the value does not show it.
func (h history) epochOf(v value) (int64, bool) {
	switch v.source {
	case offlineForward:
		return 0, false
	case offlineShuffled:
		position, known := h.positions[v.n]
		return maxEpochs - 1 - (position-shuffledRange)/positionsPerEpoch, known
	}

	return v.n % maxEpochs, true
}

// checkOffline verifies that a call that started after a change was acknowledged returns no value of an earlier
// epoch. A change with an unknown outcome, such as one whose wait was canceled, guarantees nothing. The epochs are
// the versions of a register, so checkVersions does the work.
func checkOffline(h history) []finding {
	var ops []*op
	for _, o := range h.ops {
		if o.newEpoch != nil {
			write := *o
			write.wrote = o.newEpoch
			ops = append(ops, &write)
		}

		var seen []int64
		for _, v := range o.offline {
			if epoch, ok := h.epochOf(v); ok && !slices.Contains(seen, epoch) {
				read := *o
				read.read = &version{v.source, epoch}
				ops = append(ops, &read)
				seen = append(seen, epoch)
			}
		}
	}

	found := checkVersions(history{ops: ops})
	for i := range found {
		found[i].checker = checkerOffline
	}

	return found
}

// cacheLease is the longest time for which a node can use its caches without the option "offline".
const cacheLease = 1500 * time.Millisecond

// isolation is an interval in which some nodes were running, but could not reach a leader.
type isolation struct {
	nodes    []int
	from, to time.Duration
}

// offlineCoverage counts the events without which checkOffline would pass trivially.
type offlineCoverage struct {
	// values is the number of values that isolated nodes returned after their cache leases had expired.
	values int
	// acknowledged and unknown count the changes that other nodes started and ended during the isolation.
	acknowledged, unknown int
}

func (c *offlineCoverage) add(h history) {
	for _, o := range h.ops {
		if len(h.isolation.nodes) == 0 || o.start < h.isolation.from || o.end > h.isolation.to {
			continue
		}

		isolated := slices.Contains(h.isolation.nodes, o.node)
		switch change := !isolated && strings.HasPrefix(o.workload, offlineChangeWorkload); {
		case isolated && o.start > h.isolation.from+cacheLease:
			c.values += len(o.offline)
		case change && o.outcome == committed:
			c.acknowledged++
		case change && o.outcome == unknown:
			c.unknown++
		}
	}
}

func (c offlineCoverage) String() string {
	return fmt.Sprintf("%d values returned without a leader; meanwhile %d changes acknowledged, %d unknown",
		c.values, c.acknowledged, c.unknown)
}
