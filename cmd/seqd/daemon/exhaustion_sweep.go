package daemon

import (
	"time"

	"seqd/engine"
	"seqd/protocol/oneproc"
)

// The usage statistics contain only sequences on which nextval was called. But setval, a dump or a restore can
// leave an unused sequence close to exhaustion. To find such sequences, the leader also scans a portion of the
// catalog periodically. The scans are small and frequent, so that the web console soon shows such a sequence.

const (
	sweepInterval = 5 * time.Second
	// One scan of the catalog reads at most maxSwept sequences and adds at most maxFound of them to the usage
	// statistics.
	maxSwept = 2000
	maxFound = 100
)

// sweep scans up to the given number of sequences in the catalog, continuing where the previous scan stopped. It
// adds the sequences that have passed a warning threshold to the usage statistics.
func (f *exhaustionMonitor) sweep(m *member, limit int) {
	passed := 0
	found := 0
	from := f.swept
	f.swept = 0
	now := time.Now().UnixMilli()
	var work oneproc.Background
all:
	for db := range f.catalog().Databases {
		if n := db.SequenceCount(); passed+n <= from {
			passed += n
			continue
		}

		for seq := range db.Sequences {
			if passed == from+limit || found == maxFound {
				f.swept = passed
				break all
			}

			passed++
			if passed <= from {
				continue
			}

			work.Step()
			id := engine.SequenceID{Database: db.OID, Sequence: seq.OID}
			at, ok := m.node.Replicated(id)

			o := db.OutlookOf(seq, &engine.SequenceUse{Position: at}, now)
			dueByClock := o.ByClock && o.Seconds < f.within.Seconds()
			if ok && (f.reachedUsedThreshold(o.Room) || dueByClock || o.Ahead > maxAhead) && m.usage.Track(id, at) {
				found++
			}
		}
	}

	if found > 0 {
		// The scan read each sequence's position from the Raft log. That position includes values that were
		// reserved in advance but not yet returned by nextval, so it can overstate how much of the sequence is
		// used. Update the statistics with the last values that were really allocated.
		m.usage.Count(m.node.Uses)
		f.mu.Lock()
		f.list = nil
		f.mu.Unlock()
	}
}
