package session

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/server/sql/budget"
)

// attempt is like send, but allows errors.
func (s budgeted) attempt(messages ...pgproto3.FrontendMessage) string {
	s.t.Helper()
	s.c.in = messages
	s.c.answers = nil
	if _, err := runSession(s.t, s.Session); err != nil {
		s.t.Fatal(err)
	}
	return strings.Join(s.c.answers, "\n")
}

// The text of a value may exceed the memory limit. That must not change the outcome of a statement that only logs
// the value or shows it in an error.
func TestDescribingAValueKeepsTheOutcome(t *testing.T) {
	s := openBudgeted(t, newMemory(), nil, budget.NewNode(1<<20, 1<<30, 2), 1)
	s.send(simple("CREATE TABLE t (a bytea CHECK (length(a) < 10)); SET log_min_duration_statement = 0"))
	bind := &pgproto3.Bind{
		ParameterFormatCodes: []int16{pgproto3.BinaryFormat},
		Parameters:           [][]byte{make([]byte, 700<<10)},
	}
	s.send(&pgproto3.Parse{Query: "SELECT length($1::bytea)"}, bind, &pgproto3.Execute{}, &pgproto3.Sync{})

	got := s.attempt(&pgproto3.Parse{Query: "INSERT INTO t VALUES ($1)"}, bind, &pgproto3.Execute{}, &pgproto3.Sync{})
	if !strings.Contains(got, "ERROR 23514") {
		t.Errorf("got %s, want a check violation", got)
	}
}

// One value in many columns needs memory for each copy.
func TestCopiesOfAValueAreCharged(t *testing.T) {
	s := openBudgeted(t, newMemory(), nil, budget.NewNode(1<<20, 1<<30, 2), 1)
	s.send(simple("CREATE TABLE wide (a text, b text, c text, d text); CREATE TABLE keyed (a text); CREATE UNIQUE INDEX ON keyed (a, a, a, a)"))

	for _, sql := range []string{
		"INSERT INTO wide SELECT x, x, x, x FROM repeat('x', 300000) x",
		"INSERT INTO keyed VALUES (repeat('x', 300000))",
	} {
		if got := s.attempt(simple(sql)); !strings.Contains(got, "ERROR 53200") {
			t.Errorf("%s: got %s, want 53200", sql, got)
		}
	}
}
