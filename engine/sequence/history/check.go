package history

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"sort"
	"time"
)

// Check runs all checks that apply to a sequence without CYCLE. The calls can be in any order, and are not modified.
func Check(s Sequence, calls []Call) Violations {
	return slices.Concat(CheckBounds(s, calls), CheckUnique(s, calls), CheckOrder(s, calls), CheckStale(s, calls))
}

// CheckBounds checks that the values are between Min and Max, and that each is a whole number of increments after
// Start. If the sequence resets, only the values of one block need to be whole increments apart.
func CheckBounds(s Sequence, calls []Call) (found Violations) {
	for _, c := range only(calls, Next) {
		switch {
		case min(c.First, c.Last) < s.Min || max(c.First, c.Last) > s.Max:
			found = append(found,
				s.violation(OutOfBounds, fmt.Sprintf("%s, but the range is %d to %d", c.result(), s.Min, s.Max), c))
		case !s.reaches(c.First, c.Last) || (!s.Resets && !s.reaches(s.Start, c.First)):
			detail := fmt.Sprintf("%s, but START is %d and INCREMENT is %d", c.result(), s.Start, s.Increment)
			found = append(found, s.violation(OutOfBounds, detail, c))
		}
	}

	return found
}

// CheckUnique checks that no value was returned twice, except in different epochs of a sequence that resets. A block
// owns all numbers from its first value to its last, whatever the increment.
func CheckUnique(s Sequence, calls []Call) (found Violations) {
	for _, list := range groups(only(calls, Next), s.scope) {
		var furthest *Call
		for _, c := range sorted(list, func(c *Call) int64 { return s.rank(c.First) }) {
			if furthest != nil && s.rank(c.First) <= s.rank(furthest.Last) {
				found = append(found,
					s.violation(Duplicate, fmt.Sprintf("%d was returned twice", c.First), furthest, c))
			}
			if furthest == nil || s.rank(c.Last) > s.rank(furthest.Last) {
				furthest = c
			}
		}
	}

	return found
}

// CheckOrder checks that a call comes later in the sequence than the calls that precede it. A call is preceded by:
//   - the earlier calls of its session;
//   - with CACHE 1, all calls that ended before it began, or with order=node those on the same node;
//   - with a larger CACHE, all calls of earlier runs, unless the order is per node.
//
// With order=node, the position is unrelated to the values in node caches, so only Next calls are compared.
func CheckOrder(s Sequence, calls []Call) (found Violations) {
	list := only(calls, Next, Read, Set)
	if s.PerNode {
		list = only(calls, Next)
	}

	reported := map[*Call]bool{} // A call can break the order of its session and the order across sessions.
	report := func(earlier, c *Call) {
		detail := fmt.Sprintf("%s came after %s", c.result(), earlier.result())
		if c.Op == Read && earlier.Op == Next && c.Epoch == earlier.Epoch {
			detail += ", so a value would be returned twice"
		}
		if !reported[c] {
			reported[c], found = true, append(found, s.violation(OutOfOrder, detail, earlier, c))
		}
	}

	for _, session := range groups(list, func(c *Call) int { return c.Session }) {
		if session[0].Session != 0 {
			s.sweep(session, session, func(c *Call) (begin, end time.Duration) { return c.Begin, c.Begin },
				s.last, report)
		}
	}

	switch {
	case s.Cache <= 1 && s.PerNode:
		for _, node := range groups(list, func(c *Call) int { return c.Node }) {
			s.sweep(node, node, realTime, s.last, report)
		}
	case s.Cache <= 1:
		s.sweep(list, list, realTime, s.last, report)
	case !s.PerNode:
		s.sweep(list, list, func(c *Call) (begin, end time.Duration) {
			return time.Duration(c.Run), time.Duration(c.Run)
		}, s.last, report)
	}

	return found
}

// CheckStale checks that a call returns no value that was invalidated before the call began. Unlike the order, this
// holds for the values in all caches.
func CheckStale(s Sequence, calls []Call) (found Violations) {
	invalidated := func(c *Call) point {
		switch c.Op {
		case Set:
			return point{c.Epoch, math.MinInt64, 0}
		case Drop:
			return point{math.MaxUint64, math.MaxInt64, 1}
		}
		return s.first(c)
	}

	s.sweep(only(calls, Set, Advance, Drop), only(calls, Next), realTime, invalidated, func(earlier, c *Call) {
		found = append(found,
			s.violation(Stale, fmt.Sprintf("%s came after %s", c.result(), earlier.result()), earlier, c))
	})

	return found
}

// CheckCounter checks that the calls are those of a linearizable counter from 1, which has no gaps. Each call allocates
// one value. A missing value needs an Unanswered call of its own, which began before any greater value was seen.
func CheckCounter(name string, calls []Call) Violations {
	s := Sequence{Name: name, Start: 1, Increment: 1, Min: 1, Max: math.MaxInt64}
	found := Check(s, calls)
	unanswered := sorted(only(calls, Unanswered), func(c *Call) time.Duration { return c.Begin })
	values := sorted(only(calls, Next), func(c *Call) int64 { return c.First })
	for _, c := range slices.Concat(values, only(calls, Read)) {
		missing := c.First - int64(sort.Search(len(values), func(i int) bool { return values[i].First > c.First }))
		possible := sort.Search(len(unanswered), func(i int) bool { return unanswered[i].Begin > c.End })
		if missing > int64(possible) {
			detail := fmt.Sprintf("%d missing values up to %d, but only %d unanswered calls",
				missing, c.First, possible)
			return append(found, s.violation(Gap, detail, c)) // All greater values would report the same gap.
		}
	}

	return found
}

// Skipped returns the number of values that no call received while the next value of the sequence moved from from to
// next. A value outside that range is a violation: the sequence has returned it before, or will return it again.
func Skipped(s Sequence, from, next int64, calls []Call) (skipped int64, found Violations) {
	skipped = (next - from) / s.Increment
	for _, c := range only(calls, Next) {
		skipped -= (c.Last-c.First)/s.Increment + 1
		if s.rank(c.First) < s.rank(from) || s.rank(c.Last) >= s.rank(next) {
			detail := fmt.Sprintf("%s, but the next value moved from %d to %d", c.result(), from, next)
			found = append(found, s.violation(OutOfBounds, detail, c))
		}
	}

	return skipped, found
}

// sweep reports each of the later calls that is not past the limits of all earlier calls that ended before it began.
// It passes the earlier call with the greatest limit.
func (s Sequence) sweep(earlier, later []*Call, when interval, limit func(*Call) point, report func(earlier, c *Call)) {
	if len(earlier) == 0 {
		return
	}

	begin := func(c *Call) time.Duration {
		t, _ := when(c)
		return t
	}

	end := func(c *Call) time.Duration {
		_, t := when(c)
		return t
	}

	earlier = sorted(earlier, end)
	var furthest *Call
	for _, c := range sorted(later, begin) {
		for ; len(earlier) > 0 && end(earlier[0]) < begin(c); earlier = earlier[1:] {
			if furthest == nil || limit(earlier[0]).compare(limit(furthest)) > 0 {
				furthest = earlier[0]
			}
		}

		if furthest == nil {
			continue
		}

		// Only a read does not move the position.
		if n := s.first(c).compare(limit(furthest)); n < 0 || (n == 0 && c.Op != Read) {
			report(furthest, c)
		}
	}
}

// interval places a call on a clock.
type interval func(*Call) (begin, end time.Duration)

func realTime(c *Call) (begin, end time.Duration) { return c.Begin, c.End }

// point is a position in the total order of a sequence's states.
type point struct {
	epoch  uint64
	rank   int64
	called int // 1 if is_called is true.
}

func (p point) compare(q point) int {
	return cmp.Or(cmp.Compare(p.epoch, q.epoch), cmp.Compare(p.rank, q.rank), cmp.Compare(p.called, q.called))
}

// first returns the point of a call's position, or of its first value.
func (s Sequence) first(c *Call) point {
	if c.Uncalled {
		return point{c.Epoch, s.rank(c.First), 0}
	}
	return point{c.Epoch, s.rank(c.First), 1}
}

// last returns the point of a call's position, or of its last value.
func (s Sequence) last(c *Call) point {
	if c.Op != Next {
		return s.first(c)
	}
	return point{c.Epoch, s.rank(c.Last), 1}
}

// rank maps a value to a number that increases in the direction of the sequence.
func (s Sequence) rank(v int64) int64 {
	if s.Increment < 0 {
		return ^v // Unlike -v, this cannot overflow.
	}
	return v
}

// reaches reports whether zero or more increments lead from one value to the other.
func (s Sequence) reaches(from, to int64) bool {
	from, to = s.rank(from), s.rank(to)
	return from <= to && uint64(to-from)%uint64(max(s.Increment, -s.Increment)) == 0
}

// scope returns a number that is equal for the calls whose values must differ.
func (s Sequence) scope(c *Call) uint64 {
	if s.Resets {
		return c.Epoch
	}
	return 0
}

func (s Sequence) violation(kind Kind, detail string, calls ...*Call) Violation {
	v := Violation{Sequence: s.Name, Kind: kind, Detail: detail}
	for _, c := range calls {
		v.Calls = append(v.Calls, *c)
	}
	return v
}

// only returns the calls that have one of the given operations.
func only(calls []Call, ops ...Op) (list []*Call) {
	for i := range calls {
		if slices.Contains(ops, calls[i].Op) {
			list = append(list, &calls[i])
		}
	}
	return list
}

// sorted returns a copy of the list, sorted by key.
func sorted[K cmp.Ordered](list []*Call, key func(*Call) K) []*Call {
	list = slices.Clone(list)
	slices.SortFunc(list, func(a, b *Call) int { return cmp.Compare(key(a), key(b)) })
	return list
}

// groups splits the list by key, and returns the groups in the order of their keys.
func groups[K cmp.Ordered](list []*Call, key func(*Call) K) (all [][]*Call) {
	byKey := map[K][]*Call{}
	for _, c := range list {
		byKey[key(c)] = append(byKey[key(c)], c)
	}

	for _, k := range slices.Sorted(maps.Keys(byKey)) {
		all = append(all, byKey[k])
	}

	return all
}
