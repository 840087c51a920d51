package chaos

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	seqhistory "seqd/engine/sequence/history"
)

// Names of the checkers, and the guarantee that each one checks.
const (
	// A statement took effect if and only if it succeeded, unless its outcome is unknown.
	checkerOutcome = "outcome"
	// A transaction takes effect completely or not at all, with its triggers' rows.
	checkerAtomicity = "atomicity"
	// No two committed transactions held a lock at once, and no two clients a worker ID.
	checkerExclusion  = "exclusion"
	checkerVisibility = "visibility" // A statement that starts after DDL was acknowledged uses the new definition.
	checkerUniqueness = "uniqueness" // No value, block, lease token or number from a counter row is returned twice.
	checkerOrder      = "order"      // Time-ordered values increase across nodes, and seqd.advance is obeyed.
	checkerTime       = "time"       // A time-ordered value encodes a time at most one second after its call.
	// A shuffled value is within the sequence's range, and is not its plain position.
	checkerShuffle = "shuffle"
	// Each key is linearizable, and only a call with an unknown outcome leaves a gap.
	checkerKeys     = "keys"
	checkerRequests = "requests" // Calls with the same key and request ID return the same value.
	checkerGapless  = "gapless"  // Numbers that a trigger takes from a row have no gaps, even with retries.
	// No node returns a value that it cached before a completed setval, ALTER or DROP.
	checkerOffline      = "offline"
	checkerErrors       = "errors"       // No statement fails with an internal error or another unexpected SQLSTATE.
	checkerAvailability = "availability" // No node exits by itself. After a fault, all serve, agree and hold no locks.
)

// check runs all checkers.
func check(h history) []finding {
	return slices.Concat(checkEffects(h), checkExclusion(h), checkVersions(h), checkUniqueness(h), checkErrors(h),
		checkOrder(h), checkTimes(h), checkShuffled(h), checkKeys(h), checkGapless(h), checkOffline(h))
}

// checkEffects verifies that a failed transaction has no effect, a committed one has all of its effects,
// and one with an unknown outcome has all or none.
func checkEffects(h history) (found []finding) {
	if h.markers == nil {
		return nil
	}

	dropped := map[string]bool{} // The operation that drops a marker is responsible for it.
	for _, o := range h.ops {
		for _, m := range o.drops {
			dropped[m] = true
		}
	}

	for _, o := range h.ops {
		done, missing := effects(o, h, dropped)
		detail := fmt.Sprintf("effects present: %q; missing: %q", done, missing)
		switch {
		case len(done) > 0 && len(missing) > 0:
			found = append(found, finding{checkerAtomicity, "part of a transaction took effect", detail, []*op{o}})
		case len(done) > 0 && o.outcome == failed:
			found = append(found, finding{
				checkerOutcome,
				"a failed transaction took effect: " + lastCode(o),
				detail,
				[]*op{o},
			})
		case len(missing) > 0 && o.outcome == committed:
			found = append(found, finding{checkerOutcome, "a committed transaction had no effect", detail, []*op{o}})
		}
	}

	return found
}

// effects splits the effects of o into those that the final state shows and those that it lacks.
func effects(o *op, h history, dropped map[string]bool) (done, missing []string) {
	add := func(effect string, present bool) {
		if present {
			done = append(done, effect)
		} else {
			missing = append(missing, effect)
		}
	}

	for _, m := range o.creates {
		if !dropped[m] {
			add(m, h.markers[m])
		}
	}

	for _, m := range o.drops {
		add("drop "+m, !h.markers[m])
	}

	if h.notified[o.id] { // A missing notification proves nothing, because listeners get disconnected.
		add("notification", true)
	}

	return done, missing
}

// lastCode returns the last SQLSTATE of o.
func lastCode(o *op) string {
	for _, s := range slices.Backward(o.steps) {
		if s.code != "" {
			return s.code
		}
	}
	return "no error"
}

// checkExclusion verifies that the holds of committed transactions on one lock do not overlap. A hold
// starts after the grant arrived and ends before the commit was sent, so it lies within the interval in
// which the server must have kept the lock.
func checkExclusion(h history) (found []finding) {
	holders := slices.DeleteFunc(slices.Clone(h.ops), func(o *op) bool {
		return o.hold == nil || o.outcome != committed || o.hold.to <= o.hold.from
	})

	slices.SortFunc(holders, func(a, b *op) int { return cmp.Compare(a.hold.from, b.hold.from) })
	latest := map[string]*op{} // For each lock, the hold that ends last among those seen so far.
	for _, o := range holders {
		p := latest[o.hold.lock]
		if p != nil && o.hold.from < p.hold.to {
			detail := fmt.Sprintf("%s was held from %v to %v, and from %v to %v",
				o.hold.lock, p.hold.from, p.hold.to, o.hold.from, o.hold.to)
			found = append(found, finding{checkerExclusion, "two holders: " + o.workload, detail, []*op{p, o}})
		}
		if p == nil || o.hold.to > p.hold.to {
			latest[o.hold.lock] = o
		}
	}

	return found
}

// checkVersions verifies that no statement uses a definition from a failed transaction, or a definition that
// acknowledged DDL had replaced before the statement started.
func checkVersions(h history) (found []finding) {
	writer := map[version]*op{}
	acknowledged := map[string][]*op{}
	inForce := map[version]time.Duration{} // Earliest time at which the version is known to have committed.

	know := func(v version, at time.Duration) {
		if t, ok := inForce[v]; !ok || at < t {
			inForce[v] = at
		}
	}
	for _, o := range h.ops {
		if o.read != nil {
			know(*o.read, o.end)
			know(version{o.read.register, 0}, 0)
		}
		if o.wrote != nil {
			writer[*o.wrote] = o
		}
		if o.wrote != nil && o.outcome == committed {
			know(*o.wrote, o.end)
			acknowledged[o.wrote.register] = append(acknowledged[o.wrote.register], o)
		}
	}

	for _, o := range h.ops {
		if o.read == nil {
			continue
		}

		v := *o.read
		w := writer[*o.read]
		detail := fmt.Sprintf("op %d used version %d of %s", o.id, v.id, v.register)
		newer := slices.IndexFunc(acknowledged[v.register], func(n *op) bool {
			return n.start > inForce[v] && n.end < o.start
		})
		switch {
		case w == nil && v.id != 0:
			found = append(found, finding{
				checkerVisibility,
				"a definition that no client wrote: " + v.register,
				detail,
				[]*op{o},
			})
		case w != nil && w.outcome == failed:
			found = append(found, finding{
				checkerOutcome,
				"a failed change took effect: " + v.register,
				detail,
				[]*op{w, o},
			})
		case newer >= 0:
			found = append(found, finding{
				checkerVisibility,
				"old definition: " + v.register,
				detail,
				[]*op{acknowledged[v.register][newer], o},
			})
		}
	}

	return found
}

// checkUniqueness verifies that no source returned a value twice, alone or in a block.
func checkUniqueness(h history) []finding {
	calls := callsBySource{}
	for _, o := range h.ops {
		calls.add(o, seqhistory.Next, o.values)
		if b := o.block; b != nil {
			calls.addRange(o, seqhistory.Next, *b)
		}
	}
	return calls.check(checkerUniqueness, seqhistory.CheckUnique)
}

// checkOrder verifies that a value is greater than every floor that was acknowledged before its call started.
func checkOrder(h history) []finding {
	calls := callsBySource{}
	for _, o := range h.ops {
		calls.add(o, seqhistory.Advance, o.floors)
		calls.add(o, seqhistory.Next, o.above)
	}
	return calls.check(checkerOrder, seqhistory.CheckStale)
}

// callsBySource holds the history of each source of values. All sources ascend.
type callsBySource map[string][]seqhistory.Call

func (calls callsBySource) add(o *op, what seqhistory.Op, values []value) {
	for _, v := range values {
		calls.addRange(o, what, block{v.source, v.n, v.n})
	}
}

func (calls callsBySource) addRange(o *op, what seqhistory.Op, b block) {
	calls[b.source] = append(calls[b.source], seqhistory.Call{
		Op:     what,
		First:  b.first,
		Last:   b.last,
		Begin:  o.start,
		End:    o.end,
		Source: o,
	})
}

func (calls callsBySource) check(
	checker string, check func(seqhistory.Sequence, []seqhistory.Call) seqhistory.Violations,
) []finding {
	var found []finding
	for _, source := range slices.Sorted(maps.Keys(calls)) {
		for _, v := range check(seqhistory.Sequence{Name: source, Increment: 1}, calls[source]) {
			found = append(found, findingOf(checker, source, v))
		}
	}

	return found
}

// findingOf converts a violation. The summary groups the findings by their kind and by the given group.
func findingOf(checker, group string, v seqhistory.Violation) finding {
	f := finding{checker: checker, kind: string(v.Kind) + ": " + group, detail: v.Sequence + ": " + v.Detail}
	for _, c := range v.Calls {
		if o, ok := c.Source.(*op); ok {
			f.ops = append(f.ops, o)
		}
	}

	return f
}

// transient lists the errors that faults, timeouts and contention may cause in any statement.
var transient = []string{
	connectionLost,
	"40001", // serialization_failure
	"40003", // statement_completion_unknown
	"40P01", // deadlock_detected
	"53100", // disk_full
	"57014", // query_canceled
	"57P01", // admin_shutdown
	"57P02", // crash_shutdown
	"57P03", // cannot_connect_now
}

// tolerates reports whether the error of a step is one that o expects from concurrent activity. If a sequence may be
// dropped, that includes the internal error that PostgreSQL reports if nextval has already looked up its name.
func (o *op) tolerates(s step) bool {
	sequenceVanished := strings.Contains(s.sql, "nextval(") &&
		strings.Contains(s.result, "could not open relation with OID")
	return s.code == o.tolerated || (o.tolerated == undefinedTable && sequenceVanished)
}

// checkErrors verifies the SQLSTATEs. Clients derive their statements from acknowledged DDL, so an error
// about a definition, or the lack of an expected one, means that the node used an old definition.
func checkErrors(h history) (found []finding) {
	for _, o := range h.ops {
		if o.mustFail != "" && o.outcome == committed {
			found = append(found, finding{
				checkerVisibility,
				"missing error: " + o.workload,
				"expected " + o.mustFail,
				[]*op{o},
			})
		}

		for _, s := range o.steps {
			if s.code == "" || s.code == o.mustFail || o.tolerates(s) || slices.Contains(transient, s.code) {
				continue
			}
			checker := checkerErrors
			if slices.Contains([]string{"22", "23", "3D", "3F", "42"}, s.code[:2]) {
				checker = checkerVisibility
			}
			found = append(found, finding{checker, "unexpected " + s.code + ": " + o.workload, s.result, []*op{o}})
		}
	}

	return found
}
