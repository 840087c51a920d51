package session_test

import (
	"slices"
	"strconv"
	"testing"
)

var tenDigits = shuffledRange{1_000_000_000, 9_999_999_999}

const labelShuffled = "SECURITY LABEL FOR seqd ON SEQUENCE s IS '" + shuffledLabel + "'"

// TestShuffledValuesMatchTheManual checks the example in docs/shuffled.md, before and after the commit. It ties the
// other tests, which compare positions, to known values.
func TestShuffledValuesMatchTheManual(t *testing.T) {
	c := logIn(t, startServer(t).Pipe())
	got := c.exec("BEGIN; CREATE SEQUENCE s MINVALUE 100000000 MAXVALUE 999999999; " + labelShuffled + "; SELECT nextval('s')")
	got = append(got, c.exec("COMMIT; SELECT nextval('s') FROM generate_series(1, 2)")...)
	if want := []string{"397184439", "496608521", "867690552"}; !slices.Equal(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestPermutationChangesDuringCall changes the permutation while a call waits for the backend. A position must be
// converted with the permutation of the epoch in which it was allocated. Any other one can repeat a value.
func TestPermutationChangesDuringCall(t *testing.T) {
	var (
		createPlain    = "CREATE SEQUENCE s; ALTER SEQUENCE s " + nineDigits.options()
		createShuffled = createPlain + "; " + labelShuffled
		addLabel       = "ALTER SEQUENCE s " + tenDigits.options() + "; " + labelShuffled
		extendRange    = "ALTER SEQUENCE s " + tenDigits.options()
	)
	for _, test := range []struct {
		name           string
		create, change string
		used           bool // The session has allocated the first value before.
		allocatedFirst bool // The leader allocates before the change, so a value of the old definition is correct too.
	}{
		{"label before the allocation", createPlain, addLabel, false, false},
		{"label before the second allocation", createPlain, addLabel, true, false},
		{"label after the allocation", createPlain, addLabel, false, true},
		{"label after the second allocation", createPlain, addLabel, true, true},
		{"new range before the allocation", createShuffled, extendRange, false, false},
		{"new range before the second allocation", createShuffled, extendRange, true, false},
		{"new range after the allocation", createShuffled, extendRange, false, true},
		{"new range after the second allocation", createShuffled, extendRange, true, true},
	} {
		for node, lags := range map[string]bool{"current node": false, "lagging node": true} {
			t.Run(test.name+"/"+node, func(t *testing.T) {
				server := startServer(t)
				c, admin, next := logIn(t, server.Pipe()), logIn(t, server.Pipe()), query("SELECT nextval('s')")
				admin.exec(test.create)
				oldPosition := nineDigits.min
				if test.used {
					c.must(next)
					oldPosition++
				}
				r, before := server.hold(c, next), server.view("s")
				if test.allocatedFirst {
					r.execute()
				}
				if admin.exec(test.change); lags {
					server.lagging.Store(before)
				}
				r.answer()
				v := onlyValue(t, c.finish())
				old := test.create == createPlain && v == oldPosition || test.create == createShuffled && nineDigits.position(v) == oldPosition
				if tenDigits.position(v) != tenDigits.min && !(old && test.allocatedFirst) {
					t.Errorf("got %d, which is neither the first value of the new definition nor a valid one of the old", v)
				}
			})
		}
	}
}

func onlyValue(t *testing.T, r response) int64 {
	t.Helper()
	if len(r.fields) != 1 {
		t.Fatalf("got %+v, want one value", r)
	}
	v, err := strconv.ParseInt(r.fields[0], 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// TestLabelAddedDuringRange checks that seqd.nextval_range never returns the positions of a shuffled sequence.
func TestLabelAddedDuringRange(t *testing.T) {
	server := startServer(t)
	c, admin := logIn(t, server.Pipe()), logIn(t, server.Pipe())
	admin.exec("CREATE SEQUENCE s")
	r := server.hold(c, query("SELECT first, last FROM seqd.nextval_range('s', 3)"))
	admin.exec(labelShuffled)
	r.answer()
	if got := c.finish(); got.code != "0A000" {
		t.Errorf("got %+v, want 0A000 (feature_not_supported)", got)
	}
}
