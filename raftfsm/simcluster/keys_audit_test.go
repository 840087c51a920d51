package simcluster

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// allocation is a value that a call returned or may have allocated.
type allocation struct {
	*keyCall
	value int64
}

// checkKeys verifies the calls of a finished run, and returns the number of requests that expired.
func (r *keyRun) checkKeys() (expired int) {
	for q, final := range r.final {
		byKey := map[string][]allocation{}
		for _, c := range r.calls {
			for i, key := range c.keys {
				if a := (allocation{keyCall: c}); c.seq == q && c.outcome != refused {
					if c.outcome == done {
						a.value = c.values[i]
					}
					byKey[key] = append(byKey[key], a)
				}
			}
		}
		for key, last := range final {
			list := byKey[key]
			slices.SortStableFunc(list, func(a, b allocation) int { return cmp.Compare(a.value, b.value) })
			switch name := q.name + "/" + key; q {
			case r.counters:
				r.checkCounter(name, list, last)
			case r.invoices:
				r.checkInvoices(name, list, last)
			default:
				expired += r.checkRetention(name, list)
			}
		}
	}
	return expired
}

// checkCounter verifies that a key is a linearizable counter. The list is sorted by value, and starts with the calls
// that got no answer, whose value is 0.
//
// The values determine the only possible order. That order must agree with real time, and each missing value needs an
// unanswered call of its own that began before any higher value was returned.
func (r *keyRun) checkCounter(name string, list []allocation, last int64) {
	var unanswered []int64 // The times at which those calls began.
	for len(list) > 0 && list[0].outcome == unknown {
		unanswered, list = append(unanswered, list[0].call), list[1:]
	}
	slices.Sort(unanswered)
	var previous, latestCall int64
	for i, a := range list {
		possible, _ := slices.BinarySearch(unanswered, a.ret)
		switch missing := a.value - 1 - int64(i); {
		case a.value == previous:
			r.fail("%s returned %d twice", name, a.value)
		case a.ret < latestCall:
			r.fail("%s returned %d out of order", name, a.value)
		case missing > int64(possible):
			r.fail("%s has %d missing values below %d, but only %d unanswered calls", name, missing, a.value, possible)
		default:
			previous, latestCall = a.value, max(latestCall, a.call)
			continue
		}
		return
	}
	switch missing := last - int64(len(list)); {
	case last < previous:
		r.fail("%s returned %d, but is at %d and would return it twice", name, previous, last)
	case missing > int64(len(unanswered)):
		r.fail("%s has %d missing values, but only %d unanswered calls", name, missing, len(unanswered))
	}
}

// checkInvoices verifies that the requests of a key have exactly the numbers 1 to last, and that each kept its number.
func (r *keyRun) checkInvoices(name string, list []allocation, last int64) {
	numbers := map[string]int64{}
	for _, a := range list {
		if a.outcome != done {
			continue
		}
		if known, ok := numbers[a.request]; ok && known != a.value {
			r.fail("%s is not numbered 1 to n: request %s got %d and %d", name, a.request, known, a.value)
			return
		}
		numbers[a.request] = a.value
	}
	sorted := slices.Sorted(maps.Values(numbers))
	for i, v := range sorted {
		if v != int64(i+1) {
			r.fail("%s is not numbered 1 to n: number %d is %d", name, i+1, v)
			return
		}
	}
	if last != int64(len(sorted)) {
		r.fail("%s is not numbered 1 to n: it is at %d after %d requests", name, last, len(sorted))
	}
}

// checkRetention verifies that no request got a new value within the retention period, and that no two requests share a
// value. It returns the number of times that a request got a new value.
func (r *keyRun) checkRetention(name string, list []allocation) (expired int) {
	owners := map[int64]string{}
	stored := map[string]allocation{} // The last value of each request.
	earliest := map[int64]time.Duration{}
	for _, a := range list {
		if a.outcome != done {
			continue
		}
		if owner, ok := owners[a.value]; ok && owner != a.request {
			r.fail("%s returned %d twice, to %s and %s", name, a.value, owner, a.request)
		}
		if _, ok := earliest[a.value]; !ok {
			earliest[a.value] = earliestStart(list, a)
		}
		owners[a.value] = a.request
		old, ok := stored[a.request]
		if stored[a.request] = a; !ok || old.value == a.value {
			continue
		}
		expired++
		if age := a.ended - earliest[old.value]; age < shortRetain*tickInterval {
			r.fail("request %s of %s expired early, after at most %v", a.request, name, age)
		}
	}
	return expired
}

// earliestStart returns a time before which the value of the given call cannot have been allocated. The value was
// allocated by a call that returned it, or by an unanswered call with the same request ID.
func earliestStart(list []allocation, of allocation) time.Duration {
	start := of.began
	for _, a := range list {
		if a.request == of.request && (a.outcome == unknown || a.value == of.value) {
			start = min(start, a.began)
		}
	}
	return start
}
