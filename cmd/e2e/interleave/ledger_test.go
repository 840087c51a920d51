package interleave

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// This file checks the values of one sequence. It works on positions, which increase with every allocation: the values
// of a descending sequence are negated, and those of a shuffled one are converted with the permutation.

// never is the end of an event that is not committed.
const never = math.MaxInt

// noSession marks an event whose place among its session's statements says nothing about when it took effect.
const noSession = -1

// event is the period in which something took effect. All times come from one counter.
type event struct {
	session    int
	n          int // Orders the events of a session.
	start, end int
}

// before reports whether a certainly took effect before b.
func (a event) before(b event) bool {
	if a.session == b.session && a.session != noSession {
		return a.n < b.n
	}
	return a.end < b.start
}

type factKind int

const (
	allocated factKind = iota // A client received the positions from lo to hi.
	used                      // The positions up to hi count as used.
	skipped                   // The next hi positions count as used.
	offset                    // For new keys, the positions up to hi count as used. The skip was lo.
	moved                     // The counter was set, so that positions from lo on can come again.
	void                      // The allocation is exempt from all rules.
	unoffset                  // The key offset was removed.
)

// allKeys is the key of a fact that applies to every key. The ordinary counter has the empty key.
const allKeys = "*"

// fact is something that a statement did to a counter.
type fact struct {
	event
	kind     factKind
	key      string
	lo, hi   int64
	limit    int64  // The last position of the sequence, at which a skip stops; 0 if it is unknown.
	request  string // The request ID, if any.
	secret   string // The secret that explains a shuffled value.
	undoneAt int    // The time of the rollback that undid the fact, or 0.
	by       string // The kind of the statement.
}

func (f *fact) String() string { return fmt.Sprintf("%s at %d", f.by, f.start) }

func (f *fact) covers(key string) bool { return f.key == key || (f.key == allKeys && key != "") }

// seenBy reports whether f was not rolled back, or b happened in its transaction before the rollback.
func (f *fact) seenBy(b *fact) bool {
	return f.undoneAt == 0 || (f.session == b.session && b.n < f.undoneAt)
}

// violation is a broken rule.
type violation struct {
	rule, detail string
	object       *object // Nil if it concerns no sequence.
}

// ledger holds the facts of one sequence.
type ledger struct {
	facts   []*fact
	touched map[string]int  // The time of the first statement that named each key.
	loaded  map[string]bool // Keys that a statement has tried to load, which ignore the offset.
	// imported has the position that was loaded for each key that no other statement uses before the sweep.
	imported map[string]int64
}

func (l *ledger) all(kind factKind, key string) (list []*fact) {
	for _, f := range l.facts {
		if f.kind == kind && f.covers(key) {
			list = append(list, f)
		}
	}
	return list
}

// between reports whether one of the moves can have let b return to a position after a.
func between(moves []*fact, a, b *fact, position int64) bool {
	return slices.ContainsFunc(moves, func(m *fact) bool {
		return m.lo <= position && !m.before(a.event) && !b.before(m.event) && m.seenBy(b)
	})
}

// mayRepeat reports whether the manual allows b to return a position that a has returned.
func mayRepeat(moves []*fact, a, b *fact, position int64) bool {
	return !b.before(a.event) && (!a.seenBy(b) || between(moves, a, b, position))
}

// check returns the first violation of each rule for each counter.
func (l *ledger) check() (found []violation) {
	var keys []string
	for _, f := range l.facts {
		if f.kind == allocated && !slices.Contains(keys, f.key) {
			keys = append(keys, f.key)
		}
	}

	for _, key := range keys {
		c := counter{l, key, l.all(allocated, key), l.all(moved, key)}
		for _, v := range []violation{c.repeats(), c.secrets(), c.requests(), c.floors(), c.skips(), c.offsets()} {
			if v.rule != "" && key != "" {
				v.rule += " (key)"
				v.detail = "key " + key + ": " + v.detail
			}
			if v.rule != "" {
				found = append(found, v)
			}
		}
	}

	return found
}

// counter is the ordinary counter of a sequence, or that of a key.
type counter struct {
	*ledger
	key           string
	values, moves []*fact
}

func broken(rule, format string, args ...any) violation {
	return violation{rule: rule, detail: fmt.Sprintf(format, args...)}
}

func (c counter) repeats() violation {
	sorted := slices.SortedStableFunc(slices.Values(c.values), func(a, b *fact) int { return cmp.Compare(a.lo, b.lo) })
	for i, a := range sorted {
		for _, b := range sorted[i+1:] {
			if b.lo > a.hi {
				break
			}
			if (a.request == "" || a.request != b.request) && !mayRepeat(c.moves, a, b, b.lo) &&
				!mayRepeat(c.moves, b, a, b.lo) {
				return broken("repeated value", "position %d went to %v and to %v", b.lo, a, b)
			}
		}
	}

	return violation{}
}

// secrets checks that one range of a shuffled sequence has one secret. Two secrets would repeat values too
// rarely for a test.
func (c counter) secrets() violation {
	var a *fact
	for _, b := range c.values {
		if b.secret == "" || b.undoneAt != 0 {
			continue
		}
		if a != nil && a.secret != b.secret && rangeOf(a.lo) == rangeOf(b.lo) &&
			!mayRepeat(c.moves, a, b, b.lo) && !mayRepeat(c.moves, b, a, a.lo) {
			return broken("two secrets", "%v used %s, and %v used %s", a, a.secret, b, b.secret)
		}
		a = b
	}

	return violation{}
}

// requests checks that a request ID keeps its value.
func (c counter) requests() violation {
	for _, a := range append(c.all(used, c.key), c.values...) {
		if a.request == "" || a.end == never {
			continue
		}
		for _, b := range c.values {
			if a.request == b.request && a.hi != b.hi && (a.kind == allocated || a.end < b.start) &&
				!between(c.moves, a, b, b.lo) && !between(c.moves, b, a, a.hi) {
				return broken("lost request", "request %s had %d from %v, and %d from %v", a.request, a.hi, a, b.hi, b)
			}
		}
	}

	return violation{}
}

// below returns a value up to the limit that was allocated after f. The limit holds for the position as of origin.
func (c counter) below(limit int64, origin, f *fact, moves []*fact) *fact {
	follows := func(b *fact) bool { return f.before(b.event) && f.seenBy(b) }
	for _, b := range c.values {
		// A repeated request returns the value of the first call, which f may not have affected.
		first := func(a *fact) bool { return a.request == b.request && !b.before(a.event) && !follows(a) }
		repeated := func() bool {
			return b.request != "" && (f.request == b.request || slices.ContainsFunc(c.values, first))
		}
		if b.lo <= limit && follows(b) && !repeated() && !between(moves, origin, b, b.lo) {
			return b
		}
	}

	return nil
}

// place says whether b followed f in the same transaction.
func place(f, b *fact) string {
	if b.start > f.end {
		return ""
	}
	return " in the transaction"
}

func (c counter) floors() violation {
	for _, f := range c.all(used, c.key) {
		if b := c.below(f.hi, f, f, c.moves); b != nil {
			return broken("used value"+place(f, b), "%v marked the positions up to %d as used, but %v got %d",
				f, f.hi, b, b.lo)
		}
	}
	return violation{}
}

// skips checks that a skip counts from the last value before it, or from a later one.
func (c counter) skips() violation {
	for _, f := range c.all(skipped, c.key) {
		var last *fact
		for _, a := range c.values {
			if a.before(f.event) && a.undoneAt == 0 {
				last = a
			}
		}

		if last == nil {
			continue
		}
		if b := c.below(min(last.hi+f.hi, cmp.Or(f.limit, math.MaxInt64)), last, f, c.moves); b != nil {
			return broken("skipped value"+place(f, b), "%v skipped %d positions after %d, but %v got %d",
				f, f.hi, last.hi, b, b.lo)
		}
	}

	return violation{}
}

// maxIncrement is the largest INCREMENT that a statement sets.
const maxIncrement = 5

func (c counter) offsets() violation {
	for _, f := range c.all(offset, c.key) {
		if f.hi == math.MinInt64 {
			continue // The model does not know the parameters in which the skip counts.
		}

		limit := f.hi
		if position, ok := c.imported[c.key]; ok {
			// The key skips if the load came first. Otherwise it gets the last value within the offset, which is up to
			// one step before the limit if INCREMENT has grown since.
			limit = min(limit-(maxIncrement-1), position+f.lo)
		} else if c.loaded[c.key] || c.touched[c.key] < f.n {
			continue
		}

		if b := c.below(limit, f, f, append(c.all(unoffset, c.key), c.moves...)); b != nil {
			return broken("offset"+place(f, b), "%v made new keys start after %d, but %v got %d", f, limit, b, b.lo)
		}
	}

	return violation{}
}
