package chaos

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	seqhistory "seqd/engine/sequence/history"
)

const (
	// maxLead is how far a time-ordered value may be ahead of the correct time, according to the manual.
	maxLead = time.Second
	// timeSlack covers the rounding to milliseconds.
	timeSlack = 5 * time.Millisecond
)

// checkTimes verifies that a time-ordered value encodes a time between the start of its call and maxLead after
// the end. A wrong clock can lower the first bound, but never raises the second.
func checkTimes(h history) (found []finding) {
	for _, o := range h.ops {
		earliest := o.start
		if o.end >= h.wrongClockSince {
			earliest -= h.maxLag
		}

		for _, at := range o.encoded {
			detail := fmt.Sprintf("the value encodes the time %.4f", at.Seconds())
			if at > o.end+maxLead+timeSlack {
				found = append(found, finding{checkerTime, "a value encodes too late a time", detail, []*op{o}})
			} else if at < earliest-timeSlack {
				found = append(found, finding{checkerTime, "a value encodes too early a time", detail, []*op{o}})
			}
		}
	}

	return found
}

// maxPositions is more positions than a round can use or skip. If the server wrongly returns a position without
// shuffling it, that number maps back to a random position. The probability that a random position is within
// maxPositions of the start of the range is 10^-9.
const maxPositions = 1_000_000_000

func inShuffledRange(v value) bool {
	n := v.n / shuffledRange
	return n == 1 || (v.source == alteredSequence && n > 1 && n <= shuffledRanges)
}

// checkShuffled verifies that each shuffled value is in range, and belongs to a position that has been used.
func checkShuffled(h history) (found []finding) {
	for _, o := range h.ops {
		for _, v := range o.shuffled {
			position, known := h.positions[v.n]
			detail := fmt.Sprintf("the value %d has the position %d", v.n, position)
			if !inShuffledRange(v) {
				found = append(found, finding{
					checkerShuffle,
					"value out of range: " + v.source,
					fmt.Sprint(v.n),
					[]*op{o},
				})
			} else if h.positions != nil && (!known || position%shuffledRange >= maxPositions) {
				found = append(found, finding{
					checkerShuffle,
					"value of an unused position: " + v.source,
					detail,
					[]*op{o},
				})
			}
		}
	}

	return found
}

// checkKeys verifies that each key is a linearizable counter from 1, and that a request has only one value.
//
// All calls with the same request share one increment of the counter. It happened after the first call started and
// before the first answer arrived, so it counts as one call with these times.
func checkKeys(h history) (found []finding) {
	counters, requests := callsBySource{}, map[allocation]int{} // A request maps to its index in the key's calls.
	for _, o := range slices.SortedFunc(slices.Values(h.ops), func(a, b *op) int { return cmp.Compare(a.end, b.end) }) {
		if o.outcome == failed { // A failed call allocates nothing, so it cannot explain a missing value.
			continue
		}

		for _, a := range o.allocations {
			id := allocation{key: a.key, request: a.request}
			if _, ok := requests[id]; !ok || a.request == "" {
				requests[id] = len(counters[a.key])
				counters.add(o, seqhistory.Unanswered, []value{{source: a.key}})
			}

			c := &counters[a.key][requests[id]]
			c.Begin = min(c.Begin, o.start)

			switch {
			case o.outcome != committed:
			case c.Op == seqhistory.Unanswered:
				c.Op = seqhistory.Next
				c.First = a.n
				c.Last = a.n
				c.End = o.end
				c.Source = o
			case c.First != a.n:
				detail := fmt.Sprintf("request %s of %s returned %d and %d", a.request, a.key, c.First, a.n)
				found = append(found, finding{
					checkerRequests,
					"a request returned two values",
					detail,
					[]*op{c.Source.(*op), o},
				})
			}
		}
	}

	final := map[string]int64{}
	for m := range h.markers {
		var key string
		var n int64
		if _, err := fmt.Sscanf(m, "key %s %d", &key, &n); err == nil {
			final[key] = n
		}
	}

	for _, key := range slices.Sorted(maps.Keys(counters)) {
		calls := counters[key]
		if h.markers != nil {
			calls = append(calls, seqhistory.Call{
				Op:    seqhistory.Read,
				First: final[key],
				Begin: math.MaxInt64,
				End:   math.MaxInt64,
			})
		}
		if all := seqhistory.CheckCounter(key, calls); len(all) > 0 { // The first violation usually causes the others.
			found = append(found, findingOf(checkerKeys, strings.TrimRight(key, "0123456789_"), all[0]))
		}
	}

	return found
}
