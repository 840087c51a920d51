package chaos

import (
	"slices"
	"testing"
	"time"
)

// expectCheckers fails unless the history gives exactly one finding of each wanted checker.
func expectCheckers(t *testing.T, name string, h history, want ...string) {
	t.Helper()

	var got []string
	for _, f := range check(h) {
		got = append(got, f.checker)
	}

	if !slices.Equal(got, slices.DeleteFunc(want, func(s string) bool { return s == "" })) {
		t.Errorf("%s: findings %q, want %q", name, got, want)
	}
}

func set(markers ...string) map[string]bool {
	m := map[string]bool{}
	for _, s := range markers {
		m[s] = true
	}
	return m
}

func TestCheckEffects(t *testing.T) {
	for _, c := range []struct {
		outcome            outcome
		none, partial, all string
	}{
		{failed, "", checkerAtomicity, checkerOutcome},
		{committed, checkerOutcome, checkerAtomicity, ""},
		{unknown, "", checkerAtomicity, ""},
	} {
		ops := []*op{
			{id: 1, outcome: committed, creates: []string{"old"}},
			{id: 2, outcome: c.outcome, creates: []string{"new"}, drops: []string{"old"}},
		}

		name := c.outcome.String()
		expectCheckers(t, name+", no effect", history{ops: ops, markers: set("old")}, c.none)
		expectCheckers(t, name+", only created", history{ops: ops, markers: set("old", "new")}, c.partial)
		expectCheckers(t, name+", only dropped", history{ops: ops, markers: set()}, c.partial)
		expectCheckers(t, name+", only notified",
			history{ops: ops, markers: set("old"), notified: map[int64]bool{2: true}}, c.partial)
		expectCheckers(t, name+", all effects", history{ops: ops, markers: set("new")}, c.all)
		expectCheckers(t, name+", no final state", history{ops: ops})
	}
}

func TestCheckExclusion(t *testing.T) {
	held := func(lock string, from, to time.Duration, result outcome) *op {
		return &op{outcome: result, hold: &hold{lock, from, to}}
	}
	for name, c := range map[string]struct {
		other *op
		want  string
	}{
		"overlaps the start": {held("a", 5, 11, committed), checkerExclusion},
		"overlaps the end":   {held("a", 19, 25, committed), checkerExclusion},
		"inside":             {held("a", 12, 13, committed), checkerExclusion},
		"afterwards":         {held("a", 20, 25, committed), ""},
		"another lock":       {held("b", 12, 13, committed), ""},
		"failed":             {held("a", 12, 13, failed), ""},
		"unknown":            {held("a", 12, 13, unknown), ""},
		"expired on arrival": {held("a", 15, 12, committed), ""},
	} {
		expectCheckers(t, name, history{ops: []*op{held("a", 10, 20, committed), c.other}}, c.want)
	}

	long := []*op{held("a", 10, 20, committed), held("a", 11, 12, committed), held("a", 13, 14, committed)}
	expectCheckers(t, "two inside one", history{ops: long}, checkerExclusion, checkerExclusion)
}

func TestCheckBlocks(t *testing.T) {
	for name, c := range map[string]struct {
		other *op
		want  string
	}{
		"value inside":   {&op{values: []value{{"a", 15}}}, checkerUniqueness},
		"value after":    {&op{values: []value{{"a", 21}}}, ""},
		"shared end":     {&op{block: &block{"a", 20, 30}}, checkerUniqueness},
		"adjacent":       {&op{block: &block{"a", 21, 30}}, ""},
		"another source": {&op{block: &block{"b", 10, 20}}, ""},
	} {
		expectCheckers(t, name, history{ops: []*op{{block: &block{"a", 10, 20}}, c.other}}, c.want)
	}
}

func TestCheckVersions(t *testing.T) {
	write := func(id int64, start, end time.Duration, result outcome) *op {
		return &op{id: id, start: start, end: end, outcome: result, wrote: &version{"r", id}}
	}

	read := func(id int64, start, end time.Duration) *op {
		return &op{start: start, end: end, outcome: committed, read: &version{"r", id}}
	}
	for name, c := range map[string]struct {
		ops  []*op
		want string
	}{
		"new version":     {[]*op{write(1, 1, 2, committed), read(1, 3, 4)}, ""},
		"initial version": {[]*op{write(1, 1, 2, committed), read(0, 3, 4)}, checkerVisibility},
		"replaced version": {[]*op{write(1, 1, 2, committed), write(2, 3, 4, committed), read(1, 5, 6)},
			checkerVisibility},
		"concurrent read":      {[]*op{write(1, 1, 4, committed), read(0, 3, 9)}, ""},
		"concurrent writes":    {[]*op{write(1, 1, 4, committed), write(2, 3, 5, committed), read(1, 6, 7)}, ""},
		"unacknowledged write": {[]*op{write(1, 1, 2, unknown), read(0, 3, 4)}, ""},
		"late commit":          {[]*op{write(1, 1, 2, unknown), write(2, 3, 4, committed), read(1, 5, 6)}, ""},
		"replaced after a read": {[]*op{
			write(1, 1, 2, unknown), read(1, 3, 4), write(2, 5, 6, committed), read(1, 7, 8),
		},
			checkerVisibility},
		"failed write":    {[]*op{write(1, 1, 2, failed), read(1, 3, 4)}, checkerOutcome},
		"no such version": {[]*op{read(9, 3, 4)}, checkerVisibility},
	} {
		expectCheckers(t, name, history{ops: c.ops}, c.want)
	}
}

func TestCheckUniqueness(t *testing.T) {
	ops := []*op{{values: []value{{"a", 1}, {"a", 2}}}, {values: []value{{"b", 1}}}}
	expectCheckers(t, "unique", history{ops: ops})
	expectCheckers(t, "duplicate", history{ops: append(ops, &op{values: []value{{"a", 2}}})}, checkerUniqueness)
}

func TestCheckErrors(t *testing.T) {
	code := func(code string) []step { return []step{{code: code}} }
	vanished := func(sql string) []step {
		return []step{{sql: sql, code: "XX000", result: "ERROR: could not open relation with OID 67043"}}
	}

	for name, c := range map[string]struct {
		op   op
		want string
	}{
		"internal error":    {op{steps: code("XX000")}, checkerErrors},
		"missing column":    {op{steps: code("42703")}, checkerVisibility},
		"no leader":         {op{steps: code("57P03"), mustFail: "42P01"}, ""},
		"required error":    {op{steps: code("42P01"), mustFail: "42P01"}, ""},
		"tolerated error":   {op{steps: code("42P01"), tolerated: "42P01"}, ""},
		"dropped sequence":  {op{steps: vanished("SELECT nextval('s')"), tolerated: "42P01"}, ""},
		"kept sequence":     {op{steps: vanished("SELECT nextval('s')")}, checkerErrors},
		"dropped table":     {op{steps: vanished("TABLE t"), tolerated: "42P01"}, checkerErrors},
		"no required error": {op{steps: code(""), mustFail: "42P01", outcome: committed}, checkerVisibility},
	} {
		expectCheckers(t, name, history{ops: []*op{&c.op}}, c.want)
	}
}
