package e2e

import (
	"os"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
)

// TestDumpKeepsMembershipOptions checks that a dump fails if, and only if, it would change a membership.
func TestDumpKeepsMembershipOptions(t *testing.T) {
	t.Parallel()

	psql := pgserver.Program(t, "psql")
	addr := seqdserver.ForTest(t, seqdserver.Options{}).Addr()
	const membership = "cannot dump the membership"

	for _, c := range []struct{ sql, command, want string }{
		{"CREATE ROLE a; CREATE ROLE b; CREATE TABLE t ()", "pg_dumpall", ""},
		{"GRANT a TO b WITH INHERIT TRUE, SET TRUE", "pg_dumpall", ""},
		{"GRANT a TO b WITH SET FALSE", "pg_dumpall --roles-only", membership},
		{"GRANT a TO b WITH INHERIT FALSE, SET TRUE", "pg_dumpall", membership},
		{"", "pg_dump postgres", ""},
		{"REVOKE a FROM b; GRANT MAINTAIN ON t TO a", "pg_dump postgres", ""},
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
