package query

import (
	"slices"
	"testing"

	"seqd/engine"
	"seqd/server/sql/function"
	"seqd/server/sql/setvals"
)

func TestSetvalDescribesItsArguments(t *testing.T) {
	repeatable, constant := function.Setval{Repeatable: true}, function.Setval{Constant: true}

	for arguments, want := range map[string]function.Setval{
		"nextval('s') + 99":                                repeatable,
		"nextval('s') + n, n > 0":                          repeatable,
		"nextval('s') + count(*)":                          repeatable,
		"nextval('s') + length(current_setting('seqd.x'))": repeatable,
		"greatest(nextval('s') + 99, 5)":                   repeatable,
		"(nextval('s') + 99::float8)::bigint":              repeatable,

		"99":          constant,
		"9999999999":  constant,
		"'99', false": constant,

		"n":                                   {},
		"nextval('s') + nextval('s')":         {},
		"nextval('s') + (random() * 9)::int":  {},
		"nextval('s') + (SELECT 99)":          {},
		"(SELECT nextval('s')) + 99":          {},
		"nextval('s') + 99, currval('s') > 0": {},
	} {
		f := newFakeSession()
		if err := runAll(f, "SELECT setval('s', "+arguments+") FROM generate_series(10, 10) n GROUP BY n"); err != nil {
			t.Errorf("%s: %v", arguments, err)
		}

		want.Sequence = sequenceNamed(f, "s")
		if !slices.Equal(f.setvals, []function.Setval{want}) {
			t.Errorf("%s: got %+v, want %+v", arguments, f.setvals, want)
		}
	}
}

func sequenceNamed(f *fakeSession, name string) engine.OID {
	seq, _ := f.db.Sequence(engine.PublicNamespace, name)
	return seq.OID
}

// The sequence is evaluated once, and the value once more for each conflict.
func TestSetvalRepeatsItsValue(t *testing.T) {
	f := newFakeSession()
	f.conflicts = 2

	err := runAll(f, "SELECT setval(CASE WHEN nextval('small') > 0 THEN 's' END, nextval('s') + 99)")
	if got := f.states[sequenceNamed(f, "s")].LastValue; err != nil || got != 102 || f.calls != 4 {
		t.Errorf("got the position %d after %d calls of nextval, %v; want 102 after 4", got, f.calls, err)
	}
}

func TestPlanListsSetvals(t *testing.T) {
	f := newFakeSession()
	s := sequenceNamed(f, "s")

	for sql, want := range map[string][]setvals.Call{
		"SELECT nextval('s')":                  nil,
		"SELECT setval('s', nextval('s') + 9)": nil,
		"SELECT coalesce(setval('s', n), nextval('s')) FROM generate_series(1, 2) n": {{Sequence: s, Conditional: true}},
		"SELECT CASE WHEN nextval('s') < 7 THEN setval('s', 7) END":                  {{Sequence: s, Constant: true, Value: 7, Conditional: true}},

		"SELECT setval('s', -5)":                                 {{Sequence: s, Constant: true, Value: -5}},
		"SELECT setval('s', v + 9) FROM nextval('s') v":          {{Sequence: s}},
		"SELECT (SELECT setval(oid::regclass, 7) FROM pg_class)": {{Constant: true, Value: 7}},
	} {
		stmt, err := parseSelect(sql)
		if err != nil {
			t.Fatal(err)
		}

		plan, err := Analyze(stmt, f, nil)
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		if got, _ := plan.Setvals(); !slices.Equal(got, want) {
			t.Errorf("%s: got %+v, want %+v", sql, got, want)
		}
	}
}
