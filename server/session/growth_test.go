package session_test

import (
	"runtime"
	"strconv"
	"strings"
	"testing"
)

// TestCollectionsAreNotCopied checks that a statement allocates about as much in a session with many objects as in a
// session with few. It counts the allocations of the whole process, so it must not run in parallel.
func TestCollectionsAreNotCopied(t *testing.T) {
	const tables = "CREATE TABLE p (i int PRIMARY KEY); INSERT INTO p VALUES (1);" +
		"CREATE TABLE c (i int REFERENCES p INITIALLY DEFERRED);"

	for name, c := range map[string]struct{ begin, add, then string }{
		"channels":        {"", "LISTEN c#;", "COMMIT; BEGIN;"},
		"pending LISTEN":  {"", "LISTEN c#;", "SAVEPOINT s; ROLLBACK TO s; RELEASE s;"},
		"pending NOTIFY":  {"", "NOTIFY c#;", "SAVEPOINT s; NOTIFY d; ROLLBACK TO s; RELEASE s;"},
		"settings":        {"", "SET a.b# = 1;", ""},
		"deferred checks": {tables, "INSERT INTO c VALUES (1), (1), (1), (1);", "SAVEPOINT s; RELEASE s;"},
		"SET CONSTRAINTS": {tables, "INSERT INTO c VALUES (1), (1), (1), (1);", "SET CONSTRAINTS p_pkey IMMEDIATE;"},
	} {
		t.Run(name, func(t *testing.T) {
			client := connect(t, startServer(t).Addr())
			client.exec(c.begin + "BEGIN")

			serial := 0
			allocated := func(sql string, times int) uint64 {
				var batch strings.Builder
				for range times {
					serial++
					batch.WriteString(strings.ReplaceAll(sql, "#", strconv.Itoa(serial)))
				}

				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				client.exec(batch.String() + c.then)
				runtime.ReadMemStats(&after)
				return after.TotalAlloc - before.TotalAlloc
			}

			few := allocated(c.add+c.then, 200)
			allocated(c.add, 4000)
			many := allocated(c.add+c.then, 200)

			const slack = 2 << 20 // A map or a slice may grow during the measurement.
			if many > 2*few+slack {
				t.Errorf("allocated %d bytes with many objects, and %d with few", many, few)
			}
		})
	}
}
