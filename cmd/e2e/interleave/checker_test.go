package interleave

import (
	"maps"
	"math"
	"slices"
	"testing"
)

// during returns an event of a session that lasts from start to end.
func during(session, start, end int) event { return event{session, start, start, end} }

// got returns the allocation of one position by a statement that takes no time.
func got(session, at int, position int64) fact {
	return fact{event: during(session, at, at), kind: allocated, lo: position, hi: position}
}

func (f fact) undone(at int) fact {
	f.undoneAt = at
	return f
}

func (f fact) with(key, request, secret string) fact {
	f.key = key
	f.request = request
	f.secret = secret
	return f
}

func rulesOf(violations []violation) (rules []string) {
	for _, v := range violations {
		rules = append(rules, v.rule)
	}
	return rules
}

func expectRule(t *testing.T, name string, violations []violation, rule string) {
	t.Helper()
	rules := rulesOf(violations)
	if (rule == "" && len(rules) > 0) || (rule != "" && !slices.Equal(rules, []string{rule})) {
		t.Errorf("%s: got the violations %q, want %q", name, rules, rule)
	}
}

func move(e event, to int64) fact { return fact{event: e, kind: moved, lo: to} }

func mark(e event, kind factKind, n int64) fact { return fact{event: e, kind: kind, hi: n} }

// ledgerCases pairs each violation with similar histories that the manual allows.
var ledgerCases = []struct {
	name, rule string
	facts      []fact
}{
	{"distinct values", "", []fact{got(1, 1, 5), got(2, 2, 4)}},
	{"same value", "repeated value", []fact{got(1, 1, 5), got(2, 2, 5)}},
	{"value inside a range", "repeated value",
		[]fact{{event: during(1, 1, 1), lo: 1, hi: 9}, got(1, 2, 2), got(2, 3, 20)}},
	{"two keys", "", []fact{got(1, 1, 5).with("a", "", ""), got(1, 2, 5).with("b", "", ""), got(1, 3, 5)}},
	{"move back", "", []fact{got(1, 1, 5), move(during(2, 2, 2), 5), got(1, 3, 5)}},
	{"concurrent move", "", []fact{move(during(2, 1, 9), 5), got(1, 2, 5), got(1, 3, 5)}},
	{"move forward", "repeated value", []fact{got(1, 1, 5), move(during(2, 2, 2), 6), got(1, 3, 5)}},
	{"earlier move", "repeated value", []fact{move(during(2, 1, 1), 1), got(1, 2, 5), got(1, 3, 5)}},
	{"later move", "repeated value", []fact{got(1, 1, 5), got(1, 2, 5), move(during(2, 3, 3), 1)}},
	{"before the rollback of a move", "",
		[]fact{got(1, 1, 5), move(during(2, 2, never), 1).undone(4), got(2, 3, 5).undone(4)}},
	{"after the rollback of a move", "repeated value",
		[]fact{got(1, 1, 5), move(during(2, 2, never), 1).undone(3), got(2, 4, 5)}},
	{"undone allocation", "", []fact{got(1, 1, 5).undone(2), got(2, 3, 5)}},
	{"repeat before the rollback", "repeated value", []fact{got(1, 1, 5).undone(3), got(1, 2, 5).undone(3)}},
	{"undone repeat", "repeated value", []fact{got(1, 1, 5), got(2, 2, 5).undone(3)}},
	{"one secret", "", []fact{got(1, 1, 5).with("", "", "x"), got(1, 2, rangeSize+6).with("", "", "y")}},
	{"two secrets", "two secrets", []fact{got(1, 1, 5).with("", "", "x"), got(1, 2, 6).with("", "", "y")}},
	{"same request", "", []fact{got(1, 1, 5).with("a", "r", ""), got(2, 2, 5).with("a", "r", "")}},
	{"other request", "repeated value (key)", []fact{got(1, 1, 5).with("a", "r", ""), got(2, 2, 5).with("a", "s", "")}},
	{"forgotten request", "lost request (key)",
		[]fact{got(1, 1, 5).with("a", "r", ""), got(2, 2, 6).with("a", "r", "")}},
	{"after advance", "used value", []fact{mark(during(1, 1, 2), used, 9), got(2, 3, 9)}},
	{"above advance", "", []fact{mark(during(1, 1, 2), used, 9), got(2, 3, 10)}},
	{"uncommitted advance", "", []fact{mark(during(1, 1, 5), used, 9), got(2, 3, 9)}},
	{"own advance", "used value in the transaction", []fact{mark(during(1, 1, 5), used, 9), got(1, 3, 9)}},
	{"own load", "used value in the transaction (key)",
		[]fact{mark(during(1, 1, 5), used, 9).with("a", "", ""), got(1, 3, 9).with("a", "r", "")}},
	{"own load, other session's request", "", []fact{
		mark(during(1, 1, 5), used, 9).with("a", "", ""),
		got(2, 2, 9).with("a", "r", ""),
		got(1, 3, 9).with("a", "r", ""),
	}},
	{"undone advance", "", []fact{mark(during(1, 1, never), used, 9).undone(2), got(1, 3, 9)}},
	{"within a skip", "skipped value", []fact{got(1, 1, 5), mark(during(1, 2, 2), skipped, 10), got(2, 3, 15)}},
	{"after a skip", "", []fact{got(1, 1, 5), mark(during(1, 2, 2), skipped, 10), got(2, 3, 16)}},
	{"below the offset", "offset (key)",
		[]fact{mark(during(1, 5, 5), offset, 10).with(allKeys, "", ""), got(2, 7, 10).with("new", "", "")}},
	{"old key", "", []fact{mark(during(1, 5, 5), offset, 10).with(allKeys, "", ""), got(2, 7, 10).with("a", "", "")}},
	{"removed offset", "", []fact{
		mark(during(1, 5, 5), offset, 10).with(allKeys, "", ""),
		{event: during(1, 6, 6), kind: unoffset, key: allKeys, lo: math.MinInt64},
		got(2, 7, 1).with("new", "", ""),
	}},
}

func TestLedger(t *testing.T) {
	for _, c := range ledgerCases {
		l := ledger{touched: map[string]int{"a": 1, "new": 7}}
		for _, f := range c.facts {
			l.facts = append(l.facts, &f)
		}
		expectRule(t, c.name, l.check(), c.rule)
	}
}

// TestRollBack checks that only the rollback of an earlier ALTER SEQUENCE undoes an allocation.
func TestRollBack(t *testing.T) {
	o := newObject("s1", ascending)
	other := newObject("s2", ascending)
	first := got(1, 1, 1)
	second := got(1, 2, 2)
	third := got(1, 3, 3)
	foreign := got(1, 4, 1)
	x := transaction{log: []entry{
		{object: o, fact: &first}, {object: o, rewrites: true}, {object: o, fact: &second},
		{object: o, rewrites: true}, {object: o, fact: &third}, {object: other, fact: &foreign},
	}}

	x.rollBack(2, 10)
	x.rollBack(0, 20)
	times := []int{first.undoneAt, second.undoneAt, third.undoneAt, foreign.undoneAt}
	want := []int{0, 20, 10, 0}
	if !slices.Equal(times, want) {
		t.Errorf("the allocations were undone at %v, want %v", times, want)
	}
}

func TestProperties(t *testing.T) {
	for _, c := range []struct {
		name, rule      string
		property, value string // The difference from the previous commit.
		writes          []write
	}{
		{"no change", "", "cache", "1", nil},
		{"write", "", "cache", "5", []write{{property: "cache", value: "4"}, {property: "cache", value: "5"}}},
		{"overwritten write", "lost change", "cache", "4",
			[]write{{property: "cache", value: "4"}, {property: "cache", value: "5"}}},
		{"lost write", "lost change", "cache", "1", []write{{property: "comment", value: "x"}}},
		{"optional write", "", "cache", "1", []write{{property: "cache", value: "5", optional: true}}},
		{"change without a write", "lost change", "cache", "5", nil},
		{"lost sequence", "lost change", "exists", "", nil},
		{"lost suspension", "lost suspension", "missing", "", nil},
	} {
		r := new(run)
		o := newObject("s1", ascending)
		x := new(transaction)
		o.committed = map[string]string{"exists": "yes", "cache": "1", "missing": "keys"}
		for _, w := range c.writes {
			w.object = o
			x.log = append(x.log, entry{object: o, write: &w})
		}

		actual := maps.Clone(o.committed)
		actual[c.property] = c.value
		r.compare(x, o, actual)
		expectRule(t, c.name, r.violations, c.rule)
	}
}

func TestLeases(t *testing.T) {
	for _, c := range []struct {
		name, rule    string
		releasing     int
		number, token int64
	}{
		{"other number", "", never, 1, 8},
		{"released number", "", 2, 0, 8},
		{"held number", "two holders", 4, 0, 8},
		{"lower token", "token order", never, 1, 6},
	} {
		expectRule(t, c.name, checkLeases([]*lease{
			{during(1, 1, 1), "p", 0, 7, c.releasing, never}, {during(2, 3, 3), "p", c.number, c.token, never, never},
		}), c.rule)
	}
}
