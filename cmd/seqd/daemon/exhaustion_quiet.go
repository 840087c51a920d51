package daemon

import "seqd/engine"

// The statistics have only the sequences that somebody has drawn from. Others may be near their end as well:
// setval, a dump or a restore has put them there. So the leader goes through the catalog, a part at each look.

const (
	// sweptMost is how many sequences one look reads, and foundMost how many it adds to the statistics.
	sweptMost = 20_000
	foundMost = 1000
)

// sweep reads the next most sequences, and has the statistics take up those that are past a threshold.
func (f *fullness) sweep(m *member, most int) {
	passed, found, from := 0, 0, f.swept
	f.swept = 0
all:
	for db := range f.catalog().Databases {
		if n := db.SequenceCount(); passed+n <= from {
			passed += n
			continue
		}
		for seq := range db.Sequences {
			if passed == from+most || found == foundMost {
				f.swept = passed
				break all
			}
			if passed++; passed <= from {
				continue
			}
			id := engine.SequenceID{Database: db.OID, Sequence: seq.OID}
			if at, ok := m.node.Replicated(id); ok && f.full(db.RoomOf(seq, at.State)) && m.usage.Watch(id, at) {
				found++
			}
		}
	}
	if found > 0 {
		m.usage.Count(m.node.Uses) // of one that was first used just now, the log has the end of a reservation
		f.mu.Lock()
		f.list = nil
		f.mu.Unlock()
	}
}
