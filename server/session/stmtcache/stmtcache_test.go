package stmtcache

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

func TestParse(t *testing.T) {
	for _, x := range []struct {
		sql             string
		misses, notices int // For two calls.
	}{
		{"SELECT 1", 1, 0},
		{"SELECT 1 AS " + strings.Repeat("a", 64), 2, 2}, // The name is truncated.
		{"SELECT 1" + strings.Repeat(" ", MaxText), 2, 0},
		{"SELECT nextval('s') FROM generate_series(1, 10)", 1, 0},
		{"SELECT FROM WHERE", 2, 0},
	} {
		c := New()
		misses := 0
		notices := 0
		for range 2 {
			statements, err := c.Parse(x.sql, parser.Strings{}, nil, func(string) error {
				misses++
				return nil
			}, func(*sqlstate.Error) { notices++ })
			if (err == nil) != (len(statements) == 1) {
				t.Errorf("%.40s: %d statements, error %v", x.sql, len(statements), err)
			}
		}

		if misses != x.misses || notices != x.notices || c.ParsedWithoutNotices(x.sql) != (misses == 1) {
			t.Errorf("%.40s: %d misses and %d notices, want %d and %d", x.sql, misses, notices, x.misses, x.notices)
		}
	}

	rejected := errors.New("out of memory")
	_, err := New().Parse("SELECT 1", parser.Strings{}, nil, func(string) error { return rejected }, nil)
	if err != rejected {
		t.Errorf("got %v, want the error of the admit callback", err)
	}
}

func TestOtherLiteralsBypassTheCache(t *testing.T) {
	c := New()
	misses := 0
	escapes := parser.Strings{Escapes: true}
	for i, literals := range []parser.Strings{escapes, {}, escapes} {
		_, err := c.Parse(`SELECT '\n'`, literals, nil, func(string) error {
			misses++
			return nil
		}, nil)
		if err != nil || misses != i+1 {
			t.Fatalf("call %d: %d misses, error %v", i+1, misses, err)
		}
	}
}

func TestTreesAreBoundedInBytes(t *testing.T) {
	c := New()
	text := func(i int) string { return fmt.Sprint("SELECT ", i, strings.Repeat(",a", 1000)) }
	n := int(maxBytes/TreeSize(text(0))) + 1
	for i := range n {
		c.add(text(i), nil)
		c.add(text(i), nil) // Two sessions can parse a text at the same time.
	}

	if c.ParsedWithoutNotices(text(0)) || c.trees.Len() != n-1 {
		t.Errorf("the cache has %d of %d trees, want all but the oldest", c.trees.Len(), n)
	}

	c.Purge()
	if c.Bytes() != 0 {
		t.Errorf("the empty cache counts %d bytes", c.Bytes())
	}
}

func TestPlanNeedsTheSameCatalog(t *testing.T) {
	c := New()
	catalog := new(engine.Catalog)
	plan := new(query.Plan)
	key := PlanKey{Stmt: new(parser.SelectStmt)}
	c.AddPlan(key, catalog, plan, true)
	if got, _ := c.Plan(key, new(engine.Catalog)); got != nil {
		t.Error("the plan is returned for another catalog")
	}
	if got, readsCatalog := c.Plan(key, catalog); got != plan || !readsCatalog {
		t.Errorf("got %p and %v, want %p and true", got, readsCatalog, plan)
	}
}

func TestLongLiteralIsChargedOnce(t *testing.T) {
	if size := TreeSize("SELECT '" + strings.Repeat("x", 1<<20) + "'"); size > 1<<20+1<<10 {
		t.Errorf("a literal of 1 MiB is charged %d bytes", size)
	}
}

func TestStatementsOnTablesAreCachedWhenRepeated(t *testing.T) {
	c := New()
	for _, sql := range []string{"INSERT INTO t VALUES (1)", "SELECT a FROM t WHERE id = 1", "DELETE FROM t"} {
		for _, want := range []bool{false, true} {
			_, err := c.Parse(sql, parser.Strings{}, nil, func(string) error { return nil }, nil)
			if err != nil || c.ParsedWithoutNotices(sql) != want {
				t.Errorf("%s: cached is %v, error %v", sql, !want, err)
			}
		}
	}
}
