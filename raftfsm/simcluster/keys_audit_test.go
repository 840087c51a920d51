package simcluster

import (
	"cmp"
	"slices"
	"time"

	seqhistory "seqd/engine/sequence/history"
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

// checkCounter verifies that a key is a linearizable counter that has stopped at last.
func (r *keyRun) checkCounter(name string, list []allocation, last int64) {
	var calls []seqhistory.Call
	for _, a := range list {
		c := seqhistory.Call{First: a.value, Last: a.value, Begin: time.Duration(a.call), End: time.Duration(a.ret)}
		if a.outcome == unknown {
			c.Op = seqhistory.Unanswered
		}
		calls = append(calls, c)
	}

	r.checkCalls(name, calls, last)
}

// checkInvoices verifies that the requests of a key have exactly the numbers 1 to last, and that each kept its number.
func (r *keyRun) checkInvoices(name string, list []allocation, last int64) {
	name += " is not numbered 1 to n"
	numbers := map[string]int64{}
	var calls []seqhistory.Call // One for each request. They have no times, so any order is correct.
	for _, a := range list {
		switch known, ok := numbers[a.request]; {
		case a.outcome != done:
		case !ok:
			numbers[a.request] = a.value
			calls = append(calls, seqhistory.Call{First: a.value, Last: a.value, Source: "request " + a.request})
		case known != a.value:
			r.fail("%s: request %s got %d and %d", name, a.request, known, a.value)
			return
		}
	}

	r.checkCalls(name, calls, last)
}

func (r *keyRun) checkCalls(name string, calls []seqhistory.Call, last int64) {
	end := time.Duration(forever)
	calls = append(calls, seqhistory.Call{
		Op:     seqhistory.Read,
		First:  last,
		Begin:  end,
		End:    end,
		Source: "the final read",
	})
	if err := seqhistory.CheckCounter(name, calls).Err(); err != nil {
		r.fail("%v", err)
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
		stored[a.request] = a

		if !ok || old.value == a.value {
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
