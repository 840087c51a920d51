package bench

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/seqd/tools/bench/grid"
	"seqd/cmd/seqd/tools/bench/result"
)

// TestInserts runs --workload insert on PostgreSQL and on seqd.
func TestInserts(t *testing.T) {
	t.Parallel()

	pg := pgserver.ForTest(t, pgserver.Options{})
	seqd := seqdserver.ForTest(t, seqdserver.Options{})
	dsns := []string{pg.DSN("postgres"), seqd.DSN()}
	t.Run("measures", func(t *testing.T) { testMeasuresInserts(t, dsns) })

	t.Run("bounds its table and cleans up", func(t *testing.T) {
		for _, dsn := range dsns {
			testInterruptedInserts(t, dsn)
		}
	})

	t.Run("reports failed inserts", func(t *testing.T) {
		small := seqdserver.ForTest(t, seqdserver.Options{Args: []string{"--table-memory", "256KiB"}})
		c := newCommand(t, small.DSN(), "--workload", "insert", "--cache", "1", "--clients", "1",
			"--batch", "10000", "--session", "long", "--rounds", "1", "--duration", "50ms")
		if c.code(t) != 1 || !strings.Contains(c.errOut.String(), "raise --table-memory") ||
			schemas(t, small.DSN()) != "0" {
			t.Errorf("want an error about the memory, and no schema:\n%s", &c.errOut)
		}
	})

	t.Run("spares subscribers", func(t *testing.T) {
		args := []string{dsns[0], "--cache", "1", "--clients", "1", "--session", "long",
			"--rounds", "1", "--duration", "10ms", "--workload"}
		sqltest.Run(t, dsns[0], "CREATE PUBLICATION nothing")
		if c := newCommand(t, append(args, "insert")...); c.code(t) != 0 {
			t.Errorf("a publication of other tables stops the benchmark:\n%s", &c.errOut)
		}

		sqltest.Run(t, dsns[0], "CREATE PUBLICATION everything FOR ALL TABLES")
		c := newCommand(t, append(args, "insert")...)
		if c.code(t) != 1 || !strings.Contains(c.errOut.String(), "FOR ALL TABLES") || schemas(t, dsns[0]) != "0" {
			t.Errorf("want an error about the publication, and no schema:\n%s", &c.errOut)
		}
		if c := newCommand(t, append(args, "nextval")...); c.code(t) != 0 {
			t.Errorf("a publication stops the benchmark of nextval:\n%s", &c.errOut)
		}
	})
}

func testMeasuresInserts(t *testing.T, dsns []string) {
	file := filepath.Join(t.TempDir(), "run.json")
	c := newCommand(t, "own", dsns[0], dsns[1], "--workload", "insert", "--kill", "--cache", "7",
		"--clients", "2", "--protocol", "simple,pipelined", "--depth", "3",
		"--batch", "1,4", "--session", "discard:20", "--rounds", "1", "--duration", "30ms", "--json", file)
	if code := c.code(t); code != 0 || !strings.Contains(c.out.String(), "Fixed parameters: inserts") {
		t.Fatalf("exit code %d\n%s%s", code, &c.out, &c.errOut)
	}

	r, err := result.Load(file)
	must.OK(t, err)
	drawn := map[int]int64{}
	for _, s := range r.Samples {
		at := r.Points[s.Point]
		drawn[s.Target] += s.Drawn
		if !at.Insert || s.Values != s.Statements*int64(at.Batch) || len(s.Errors) > 0 {
			t.Errorf("%s, %s: the sample has errors or inconsistent counts: %+v", r.Targets[s.Target].Name, at, s)
		}
		checkLosses(t, r.Targets[s.Target], at, s)
	}

	if r.Format != 3 || len(r.Samples) != 12 || min(drawn[0], drawn[1], drawn[2]) == 0 {
		t.Errorf("format %d, %d samples, values by target %v", r.Format, len(r.Samples), drawn)
	}

	for _, dsn := range dsns {
		if n := schemas(t, dsn); n != "0" {
			t.Errorf("%s benchmark schemas were not dropped", n)
		}
	}
}

// testInterruptedInserts watches the table while the benchmark inserts several times as many rows as it may keep.
func testInterruptedInserts(t *testing.T, dsn string) {
	c := newCommand(t, dsn, "--workload", "insert", "--cache", "1", "--clients", "2", "--batch", "2000",
		"--session", "long", "--rounds", "1", "--duration", "1h")
	must.OK(t, c.Start())
	table := ""
	for deadline, last := time.Now().Add(2*time.Minute), 0; last < 4*grid.RowsMax; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("the benchmark has inserted only %d rows", last)
		}
		if table == "" {
			table = sqltest.Run(t, dsn, `SELECT coalesce(min(schemaname || '.' || tablename), '') FROM pg_tables WHERE schemaname LIKE 'seqd\_bench\_%'`).First()
			continue
		}

		count, highest, _ := strings.Cut(
			sqltest.Run(t, dsn, "SELECT count(*) || ' ' || coalesce(max(id), 0) FROM "+table).First(), " ")
		if rows, err := strconv.Atoi(count); err != nil || rows >= 2*grid.RowsMax {
			t.Fatalf("the table has %s rows", count)
		}

		last, _ = strconv.Atoi(highest)
	}

	must.OK(t, c.Process.Signal(os.Interrupt))
	if err := c.Wait(); err == nil || c.ProcessState.ExitCode() != 1 || schemas(t, dsn) != "0" {
		t.Errorf("got %v and %s schemas, want exit code 1 and none\n%s", err, schemas(t, dsn), &c.errOut)
	}
}
