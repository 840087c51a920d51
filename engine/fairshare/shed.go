package fairshare

import (
	"maps"
	"slices"

	"seqd/engine"
)

// Entry describes an entry of a history.
type Entry struct {
	Owner engine.OID // InvalidOID if the entry's object has been dropped.
	Size  int64
}

// Shed selects the entries to drop from a full history, and returns their indexes in ascending order. The entries must
// be listed oldest first. It selects all entries of dropped objects, and then the oldest entries of the roles that use
// the most, until a sixteenth of the limit is free. The cost of a call is thus spread over many new entries.
func Shed(entries []Entry, limit int64) (drop []int) {
	target := limit - limit/16
	owned := map[engine.OID]int64{}
	var total int64
	for _, e := range entries {
		if e.Owner != engine.InvalidOID {
			owned[e.Owner] += e.Size
			total += e.Size
		}
	}

	keep := level(slices.Sorted(maps.Values(owned)), target)
	for i, e := range entries {
		if e.Owner == engine.InvalidOID {
			drop = append(drop, i)
		} else if total > target && owned[e.Owner] > keep {
			drop = append(drop, i)
			owned[e.Owner] -= e.Size
			total -= e.Size
		}
	}

	return drop
}

// level returns the highest bound on each of the sorted sizes with which their sum fits in room.
func level(sizes []int64, room int64) int64 {
	for i, size := range sizes {
		if share := room / int64(len(sizes)-i); size > share {
			return share
		}
		room -= size
	}

	return room + slices.Max(append(sizes, 0))
}
