package session

import (
	"bytes"
	"io"
	"log/slog"
	"strings"
	"testing"
)

// TestTableMemoryWarnsOnce checks that a warning is logged before rows are rejected, and that it is repeated only
// after usage has fallen below warnAgainAt.
func TestTableMemoryWarnsOnce(t *testing.T) {
	m := newMemory()
	var log bytes.Buffer
	bound := NewTableMemory(100_000, slog.New(slog.NewTextHandler(&log, nil)))
	run := func(sql string) string {
		t.Helper()
		c := &script{}
		s := open(t, m, c)
		s.tableMemory = bound
		c.in = append(c.in, simple(sql))
		if _, err := s.Run(); err != io.EOF {
			t.Fatal(err)
		}
		return c.answers[len(c.answers)-2]
	}
	run("create table t (n int, filler text)")
	const rows = "insert into t select i, repeat('x', 1000) from generate_series(1, 10) i"
	for _, x := range []struct {
		sql      string
		times    int
		warnings int
	}{
		{rows, 7, 0},
		{rows, 2, 1},
		{"delete from t where n <= 2", 1, 1}, // Usage falls to 75%.
		{rows, 2, 1},
		{"delete from t where n <= 5", 1, 1},       // Usage falls to 57%.
		{"update t set n = 10 where n = 10", 1, 1}, // The next write notices the decrease.
		{rows, 4, 2},
	} {
		for range x.times {
			if got := run(x.sql); strings.HasPrefix(got, "ERROR") {
				t.Fatalf("%s: %s", x.sql, got)
			}
		}
		if n := strings.Count(log.String(), "table memory is nearly full"); n != x.warnings {
			t.Fatalf("after %s: %d warnings, want %d\n%s", x.sql, n, x.warnings, &log)
		}
	}
	if got := run(rows); !strings.HasPrefix(got, "ERROR 53200") {
		t.Error(got)
	}
}

// TestOpenTransactionsShareTableMemory checks that uncommitted rows count toward the limit. Each of the two
// transactions fits alone, but not together.
func TestOpenTransactionsShareTableMemory(t *testing.T) {
	m, bound := newMemory(), NewTableMemory(1000, slog.New(slog.DiscardHandler))
	a, b := open(t, m, &script{}), open(t, m, &script{})
	a.tableMemory, b.tableMemory = bound, bound
	if first, second := (evaluator{a}).Grow(600), (evaluator{b}).Grow(600); first != nil || second == nil {
		t.Errorf("%v, then %v", first, second)
	}
	a.abort()
	if err := (evaluator{b}).Grow(600); err != nil {
		t.Errorf("after the other has ended: %v", err)
	}
}
