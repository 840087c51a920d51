package skip

import (
	"fmt"
	"strings"

	"seqd/engine"
	"seqd/engine/counters"
)

// conflict describes two requests that sequence_requests cannot hold together. They have one ID and two values, or one
// value and two IDs. Usually a leader has logged one of them, but could not commit it.
type conflict struct {
	omission
	kept counters.Request
}

// omission is a request that a merge leaves out. The names are quoted.
type omission struct {
	id           engine.SequenceID
	db, sequence string
	request      counters.Request
}

// keyValue identifies one value of a key.
type keyValue struct {
	key   string
	value int64
}

// mergeRequests adds the requests that only theirs has to a change of ours. If "later" is set, they replace the
// requests with which they conflict. Otherwise they are left out.
func mergeRequests(
	change *engine.ChangeKeys, seq *engine.Sequence, ours, theirs *counters.Set, later bool,
) (conflicts []conflict) {
	var added []counters.Request
	owners := map[keyValue]string{} // The request of ours that has an added value, or "".
	cursor := theirs.RequestCursor()
	for q, ok := cursor.Next(); ok; q, ok = cursor.Next() {
		if value, stored := ours.Request(q.Key, q.ID); !stored || value != q.Value {
			added = append(added, q)
			owners[keyValue{q.Key, q.Value}] = ""
		}
	}

	cursor = ours.RequestCursor()
	for q, ok := cursor.Next(); ok && len(added) > 0 && !seq.Params.Cycle; q, ok = cursor.Next() {
		if _, wanted := owners[keyValue{q.Key, q.Value}]; wanted {
			owners[keyValue{q.Key, q.Value}] = q.ID
		}
	}

	// A dump of an earlier release can have left two requests with one value.
	accepted := map[keyValue]counters.Request{}
	for _, q := range added {
		if twin, taken := accepted[keyValue{q.Key, q.Value}]; taken && !seq.Params.Cycle {
			conflicts = append(conflicts, conflict{omission{request: q}, twin})
			continue
		}

		var rivals []counters.Request
		if value, stored := ours.Request(q.Key, q.ID); stored {
			rivals = append(rivals, counters.Request{Key: q.Key, ID: q.ID, Value: value})
		}
		if id := owners[keyValue{q.Key, q.Value}]; id != "" {
			rivals = append(rivals, counters.Request{Key: q.Key, ID: id, Value: q.Value})
		}

		if len(rivals) > 0 && !later {
			conflicts = append(conflicts, conflict{omission{request: q}, rivals[0]})
			continue
		}

		for _, rival := range rivals {
			conflicts = append(conflicts, conflict{omission{request: rival}, q})
		}

		change.DeleteRequests = append(change.DeleteRequests, rivals...)
		change.Requests = append(change.Requests, q)
		accepted[keyValue{q.Key, q.Value}] = q
	}

	return conflicts
}

func printConflicts(b *strings.Builder, conflicts []conflict) {
	var lines []string
	for _, c := range conflicts[:min(len(conflicts), shown)] {
		lines = append(lines,
			fmt.Sprintf("%s: %s, key %q: request %q with the value %d is left out, and request %q keeps the value %d",
				c.db, c.sequence, c.kept.Key, c.request.ID, c.request.Value, c.kept.ID, c.kept.Value))
	}
	printList(b, "request IDs that conflict between the data directories", len(conflicts), lines)
}
