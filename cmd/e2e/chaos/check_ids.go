package chaos

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// checkOrder verifies that a value is greater than every floor that was acknowledged before its call started.
func checkOrder(h history) (found []finding) {
	type floor struct {
		n int64
		o *op
	}
	highest := map[string]floor{}
	ended := slices.SortedFunc(slices.Values(h.ops), func(a, b *op) int { return cmp.Compare(a.end, b.end) })
	for _, o := range slices.SortedFunc(slices.Values(h.ops), func(a, b *op) int { return cmp.Compare(a.start, b.start) }) {
		for ; len(ended) > 0 && ended[0].end < o.start; ended = ended[1:] {
			for _, v := range ended[0].floors {
				if v.n > highest[v.source].n {
					highest[v.source] = floor{v.n, ended[0]}
				}
			}
		}
		for _, v := range o.above {
			if f, ok := highest[v.source]; ok && v.n <= f.n {
				found = append(found, finding{checkerOrder, "value out of order: " + v.source, fmt.Sprintf("%d was returned after %d", v.n, f.n), []*op{f.o, o}})
			}
		}
	}
	return found
}

const (
	// maxLead is how far a time-ordered value may be ahead of the correct time, according to docs/time-ordered.md.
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
	return n == 1 || v.source == alteredSequence && n > 1 && n <= shuffledRanges
}

// checkShuffled verifies that each shuffled value is in range, and belongs to a position that has been used.
func checkShuffled(h history) (found []finding) {
	for _, o := range h.ops {
		for _, v := range o.shuffled {
			position, known := h.positions[v.n]
			detail := fmt.Sprintf("the value %d has the position %d", v.n, position)
			if !inShuffledRange(v) {
				found = append(found, finding{checkerShuffle, "value out of range: " + v.source, fmt.Sprint(v.n), []*op{o}})
			} else if h.positions != nil && (!known || position%shuffledRange >= maxPositions) {
				found = append(found, finding{checkerShuffle, "value of an unused position: " + v.source, detail, []*op{o}})
			}
		}
	}
	return found
}

// increment is one step of a key's counter that did or may have happened. All calls with the same request share
// one increment, which happened after the first call started and before the first answer arrived.
type increment struct {
	start    time.Duration
	answered *op // The call that received the first answer, or nil.
	n        int64
}

// checkKeys verifies that each key is a linearizable counter from 1, and that a request has only one value.
func checkKeys(h history) (found []finding) {
	counters, requests := map[string][]*increment{}, map[allocation]*increment{}
	for _, o := range slices.SortedFunc(slices.Values(h.ops), func(a, b *op) int { return cmp.Compare(a.end, b.end) }) {
		if o.outcome == failed { // A failed call allocates nothing, so it cannot explain a missing value.
			continue
		}
		for _, a := range o.allocations {
			id := allocation{key: a.key, request: a.request}
			i := requests[id]
			if i == nil || a.request == "" {
				i = &increment{start: o.start}
				requests[id], counters[a.key] = i, append(counters[a.key], i)
			}
			switch i.start = min(i.start, o.start); {
			case o.outcome != committed:
			case i.answered == nil:
				i.answered, i.n = o, a.n
			case i.n != a.n:
				detail := fmt.Sprintf("request %s of %s returned %d and %d", a.request, a.key, i.n, a.n)
				found = append(found, finding{checkerRequests, "a request returned two values", detail, []*op{i.answered, o}})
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
		if f := checkCounter(counters[key], final[key], h.markers != nil); f != nil {
			f.kind, f.detail = f.kind+": "+strings.TrimRight(key, "0123456789_"), "key "+key+": "+f.detail
			found = append(found, *f)
		}
	}
	return found
}

// checkCounter returns the first violation among the increments of one key. Each missing value needs its own
// unanswered call, which started before any greater value was returned.
func checkCounter(all []*increment, final int64, finalKnown bool) *finding {
	var answered []*increment
	var unanswered []time.Duration
	for _, i := range all {
		if i.answered != nil {
			answered = append(answered, i)
		} else {
			unanswered = append(unanswered, i.start)
		}
	}
	slices.SortStableFunc(answered, func(a, b *increment) int { return cmp.Compare(a.n, b.n) })
	slices.Sort(unanswered)
	var last int64
	var latest *increment // Among the smaller values, the increment that started last.
	for smaller, i := range answered {
		missing := i.n - 1 - int64(smaller)
		excused, _ := slices.BinarySearch(unanswered, i.answered.end+1)
		switch {
		case i.n < 1:
			return &finding{checkerKeys, "value out of range", fmt.Sprint(i.n), []*op{i.answered}}
		case i.n == last:
			return &finding{checkerKeys, "duplicate value", fmt.Sprintf("%d was returned twice", i.n), []*op{answered[smaller-1].answered, i.answered}}
		case latest != nil && latest.start > i.answered.end:
			return &finding{checkerKeys, "value out of order", fmt.Sprintf("%d was returned after %d", latest.n, i.n), []*op{i.answered, latest.answered}}
		case missing > int64(excused):
			return &finding{checkerKeys, "gap", fmt.Sprintf("%d values below %d are missing, but %d calls were unanswered", missing, i.n, excused), []*op{i.answered}}
		}
		if last = i.n; latest == nil || i.start > latest.start {
			latest = i
		}
	}
	if finalKnown && (final < last || final > int64(len(all))) {
		return &finding{checkerKeys, "wrong final value", fmt.Sprintf("last_value is %d, but must be from %d to %d", final, last, len(all)), nil}
	}
	return nil
}
