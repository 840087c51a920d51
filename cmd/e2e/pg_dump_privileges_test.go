package e2e

import (
	"os"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
)

// TestDumpKeepsLaterPrivileges checks that a dump fails if, and only if, it would change a privilege that PostgreSQL 15
// lacks.
func TestDumpKeepsLaterPrivileges(t *testing.T) {
	t.Parallel()

	psql := pgserver.Program(t, "psql")
	addr := seqdserver.ForTest(t, seqdserver.Options{}).Addr()
	const membership, table, defaults = "cannot dump the membership", "cannot dump the MAINTAIN", "cannot dump default"

	for _, c := range []struct{ sql, command, want string }{
		{"CREATE ROLE a; CREATE ROLE b; CREATE TABLE t (); CREATE TABLE u ()", "pg_dumpall", ""},
		{"GRANT a TO b WITH INHERIT TRUE, SET TRUE", "pg_dumpall", ""},
		{"GRANT a TO b WITH SET FALSE", "pg_dumpall --roles-only", membership},
		{"GRANT a TO b WITH INHERIT FALSE, SET TRUE", "pg_dumpall", membership},
		{"", "pg_dump postgres", ""},
		{"REVOKE a FROM b; GRANT MAINTAIN ON t TO postgres", "pg_dumpall", ""},
		{"GRANT MAINTAIN ON t TO a", "pg_dump postgres", table},
		{"", "pg_dumpall", table},
		{"", "pg_dump --no-privileges postgres", ""},
		{"", "pg_dump -t u postgres", ""},
		{"REVOKE MAINTAIN ON t FROM a", "pg_dump postgres", ""},
		{"ALTER DEFAULT PRIVILEGES GRANT MAINTAIN ON TABLES TO a", "pg_dump postgres", defaults},
		{"", "pg_dump --no-privileges postgres", ""},
	} {
		if out := clientRun(t, addr, psql, "-X", "-q", "-d", "postgres", "-c", c.sql); strings.Contains(out, "ERROR") {
			t.Fatalf("%s: %s", c.sql, out)
		}

		args := append(strings.Fields(c.command), "-f", os.DevNull, "--no-sync")
		out := clientRun(t, addr, pgserver.Program(t, args[0]), args[1:]...)
		if (out == "") != (c.want == "") || !strings.Contains(out, c.want) {
			t.Errorf("%s after %q: got %q, want %q", c.command, c.sql, out, c.want)
		}
	}
}
