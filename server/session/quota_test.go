package session

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// TestMaxValuesPerSecond checks that every way of allocating values is charged in full, that the wait can be
// canceled, and that a role cannot raise its own limit.
func TestMaxValuesPerSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Second) // Let the goroutine that distributes the quota exit.

		m := newMemory()
		play(t, m, simple("create sequence s; create sequence c cache 1000; set seqd.max_values_per_second = 0"))

		limited := []pgproto3.FrontendMessage{simple("set seqd.max_values_per_second = 100"),
			simple("set statement_timeout = 50")}
		late := "ERROR 57014 canceling statement due to statement timeout"
		for name, draw := range map[string]string{
			"one by one": "select nextval('s') from generate_series(1, 1000)", "CACHE": "select nextval('c')",
			"a range":       "select first from seqd.nextval_range('s', 1000)",
			"an expression": "select sum(nextval('s')) from generate_series(1, 1000)",
		} {
			answers := play(t, m, append(limited, simple(draw), simple("select 1"))...)
			if n := len(answers); n < 6 || !strings.HasPrefix(answers[n-6], late) {
				t.Errorf("%s: %q", name, answers)
			}
		}

		own := play(t, m, append(limited, simple("begin; alter sequence s cache 1"),
			simple("select count(nextval('s')) from generate_series(1, 1000)"), simple("rollback"))...)
		if !slices.Contains(own, late) {
			t.Errorf("a sequence that the transaction has altered: %q", own)
		}

		// If these values were charged, the statement would take 1,000 seconds.
		temporary := play(t, m, simple("set seqd.max_values_per_second = 1"), simple("set statement_timeout = '30s'"),
			simple("create temp sequence mine"), simple("select count(nextval('mine')) from generate_series(1, 1000)"))
		if !slices.Contains(temporary, `DataRow "1000"`) {
			t.Errorf("a temporary sequence: %q", temporary)
		}

		expect(t, play(t, m, limited[0], simple("set statement_timeout = '30s'"),
			simple("select count(nextval('s')) from generate_series(1, 90)"),
			simple("show seqd.max_values_per_second")),
			"CommandComplete SET", "ReadyForQuery I", "CommandComplete SET", "ReadyForQuery I",
			"RowDescription", `DataRow "90"`, "CommandComplete SELECT 1", "ReadyForQuery I",
			"RowDescription", `DataRow "100"`, "CommandComplete SHOW", "ReadyForQuery I")

		denied := `ERROR 42501 permission denied to set parameter "seqd.max_values_per_second"`
		expect(t, play(t, m, simple("create role joe login"),
			simple("alter role joe set seqd.max_values_per_second = 7"),
			simple("set session authorization joe"), simple("set seqd.max_values_per_second = 0"),
			simple("alter role joe reset seqd.max_values_per_second")),
			"CommandComplete CREATE ROLE", "ReadyForQuery I", "CommandComplete ALTER ROLE", "ReadyForQuery I",
			"CommandComplete SET", "ParameterStatus is_superuser=off", "ParameterStatus session_authorization=joe",
			"ReadyForQuery I",
			denied, "ReadyForQuery I", denied, "ReadyForQuery I")
	})
}
