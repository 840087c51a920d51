package session_test

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
)

var tenDigits = shuffledRange{1_000_000_000, 9_999_999_999}

const labelShuffled = "SECURITY LABEL FOR seqd ON SEQUENCE s IS '" + shuffledLabel + "'"

// TestShuffledValuesMatchTheManual checks the example in the manual, before and after the commit. It ties the
// other tests, which compare positions, to known values.
func TestShuffledValuesMatchTheManual(t *testing.T) {
	c := logIn(t, startServer(t).Pipe())
	got := c.exec("BEGIN; CREATE SEQUENCE s MINVALUE 100000000 MAXVALUE 999999999; " + labelShuffled +
		"; SELECT nextval('s')")
	got = append(got, c.exec("COMMIT; SELECT nextval('s') FROM generate_series(1, 2)")...)
	if want := []string{"397184439", "496608521", "867690552"}; !slices.Equal(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestPermutationChangesDuringCall changes the permutation while a call waits for the backend. A position must be
// converted with the permutation of the epoch in which it was allocated. Any other one can repeat a value.
func TestPermutationChangesDuringCall(t *testing.T) {
	const start = 100_000_007 // Differs from the first position after the change.
	create := "CREATE SEQUENCE s; ALTER SEQUENCE s " + nineDigits.options()
	restart := fmt.Sprint("; ALTER SEQUENCE s RESTART ", start)
	addLabel := permutationChange{
		create:      create + restart,
		change:      "ALTER SEQUENCE s " + tenDigits.options() + "; " + labelShuffled,
		oldPosition: func(v int64) int64 { return v },
		start:       start,
		newRange:    tenDigits,
	}

	extendRange := permutationChange{
		create:      create + "; " + labelShuffled + restart,
		change:      "ALTER SEQUENCE s " + tenDigits.options(),
		oldPosition: nineDigits.position,
		start:       start,
		newRange:    tenDigits,
	}
	for i, change := range []permutationChange{addLabel, extendRange} {
		for _, timing := range []callTiming{
			{}, {used: true}, {lags: true}, {used: true, lags: true},
			{allocatedFirst: true}, {allocatedFirst: true, used: true},
			{allocatedFirst: true, lags: true}, {allocatedFirst: true, used: true, lags: true},
		} {
			t.Run(fmt.Sprintf("%s %+v", []string{"label", "range"}[i], timing), func(t *testing.T) {
				change.test(t, timing)
			})
		}
	}
}

// permutationChange is DDL that restarts a sequence with a new permutation.
type permutationChange struct {
	create, change string
	oldPosition    func(value int64) int64 // Converts a value from before the change.
	start          int64                   // The first position before the change.
	newRange       shuffledRange
}

// callTiming says when a call happens, relative to a change.
type callTiming struct {
	used           bool // The session has allocated a value before.
	allocatedFirst bool // The leader allocates before the change, so a value of the old definition is correct too.
	lags           bool // The node has not applied the change when the leader's answer arrives.
}

func (p permutationChange) test(t *testing.T, timing callTiming) {
	server := startServer(t)
	c := logIn(t, server.Pipe())
	admin := logIn(t, server.Pipe())
	next := query(nextval)
	admin.exec(p.create)
	position := p.start
	if timing.used {
		c.must(next)
		position++
	}

	r := server.hold(c, next)
	before := server.view("s")
	if timing.allocatedFirst {
		r.execute()
	}

	admin.exec(p.change)
	if timing.lags {
		server.lagging.Store(before)
	}

	r.answer()
	v := onlyValue(t, c.finish())
	if p.newRange.position(v) != p.newRange.min && !(timing.allocatedFirst && p.oldPosition(v) == position) {
		t.Errorf("got %d, which is neither the first value of the new definition nor the next one of the old", v)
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
	c := logIn(t, server.Pipe())
	admin := logIn(t, server.Pipe())
	admin.exec("CREATE SEQUENCE s")
	r := server.hold(c, query("SELECT first, last FROM seqd.nextval_range('s', 3)"))
	admin.exec(labelShuffled)
	r.answer()

	if got := c.finish(); got.code != "0A000" {
		t.Errorf("got %+v, want 0A000 (feature_not_supported)", got)
	}
}
