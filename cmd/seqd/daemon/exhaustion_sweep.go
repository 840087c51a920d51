package daemon

import "seqd/engine"

// The usage statistics contain only sequences on which nextval was called. But setval, a dump or a restore can
// leave an unused sequence close to exhaustion, so the leader also scans a part of the catalog at each check.

const (
	// One sweep reads at most maxSwept sequences and adds at most maxFound of them to the statistics.
	maxSwept = 20_000
	maxFound = 1000
)

// sweep scans the next limit sequences of the catalog and adds those that have passed a threshold to the usage
// statistics.
func (f *exhaustionMonitor) sweep(m *member, limit int) {
	passed, found, from := 0, 0, f.swept
	f.swept = 0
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
			if passed++; passed <= from {
				continue
			}
			id := engine.SequenceID{Database: db.OID, Sequence: seq.OID}
			if at, ok := m.node.Replicated(id); ok && f.full(db.RoomOf(seq, at.State)) && m.usage.Track(id, at) {
				found++
			}
		}
	}
	if found > 0 {
		// Refresh the exact positions: for a sequence that has just come into use, the Raft log has only the end of
		// its reservation.
		m.usage.Count(m.node.Uses)
		f.mu.Lock()
		f.list = nil
		f.mu.Unlock()
	}
}
