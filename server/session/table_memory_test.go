package session

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/server/session/capacity"
)

// TestTableMemoryWarnings checks that a warning is logged before rows are rejected, and that it is repeated only
// at a higher threshold.
func TestTableMemoryWarnings(t *testing.T) {
	m := newMemory()
	var log bytes.Buffer
	bound := capacity.New(100_000, 0, slog.New(slog.NewTextHandler(&log, nil)))

	run := func(sql string) string {
		t.Helper()

		c := &script{}
		s := open(t, m, c)
		s.capacity = bound
		c.in = append(c.in, simple(sql))

		if _, err := runSession(t, s); err != io.EOF {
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
		{rows, 1, 1},
		{rows, 1, 2},                         // Usage passes 90%.
		{"delete from t where n <= 2", 1, 2}, // Usage falls to 75%.
		{rows, 2, 3},                         // Usage passes 95%.
		{"delete from t where n <= 5", 1, 3}, // Usage falls to 57%.
		{rows, 4, 3},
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

// TestFootprintIsRealistic compares the size of a catalog, as --catalog-memory counts it, with the heap that it uses.
func TestFootprintIsRealistic(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}

	const columns = "id serial PRIMARY KEY, name text NOT NULL UNIQUE, created timestamptz DEFAULT now(), a int CHECK (a > 0), b int"
	for _, ddl := range []string{
		"CREATE SEQUENCE sequence_%d",
		"CREATE TABLE table_%d (" + columns + ")",
		"CREATE SCHEMA schema_%d",
		"CREATE ROLE role_%d",
		"CREATE TYPE type_%d AS ENUM ('a', 'b', 'c', 'd', 'e', 'f')",
		"CREATE VIEW view_%d AS SELECT relname, relkind FROM pg_class WHERE oid > 1",
	} {
		catalog := func() *engine.Catalog {
			var sql strings.Builder
			for i := range 1500 {
				fmt.Fprintf(&sql, ddl+";", i)
			}

			m := newMemory()
			c := &script{}
			s := open(t, m, c)
			c.in = append(c.in, simple(sql.String()))

			if _, err := runSession(t, s); err != io.EOF {
				t.Fatal(err)
			}

			return m.Catalog()
		}()

		estimate := float64(new(engine.CatalogSizer).Measure(catalog))
		with := heap()
		runtime.KeepAlive(catalog)

		if used := with - heap(); estimate < used*0.7 || estimate > used*2 {
			t.Errorf("%s: the estimate is %.0f bytes, but the catalog uses %.0f", ddl, estimate, used)
		}
	}
}
