package e2e

import (
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
)

// TestOwnObjectsInPsql checks that psql can show seqd's version and functions, and that the functions stay out of
// the catalogs that other tools read.
func TestOwnObjectsInPsql(t *testing.T) {
	t.Parallel()

	psql := pgserver.Program(t, "psql")
	s := seqdserver.ForTest(t, seqdserver.Options{})
	run := func(command string) string { return clientRun(t, s.Addr(), psql, "-XAt", "-c", command) }
	version, err := seqdserver.Run("version")
	must.OK(t, err)

	for command, want := range map[string]string{
		`SHOW seqd.version`: strings.TrimPrefix(version, "seqd "),
		`\df seqd.ren*`:     "seqd|renew|boolean|pool text, number bigint, token bigint, OUT renewed boolean|func\n",
		`\df`:               "",
		`\dn seqd`:          "",
		`SELECT count(*) FROM pg_proc WHERE prosrc LIKE 'seqd.%'`: "0\n",
	} {
		if got := run(command); got != want {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}

	for _, command := range []string{`\df seqd.*`, `\df+ seqd.*`} {
		if got := run(command); strings.Count(got, "seqd|nextval_range|") != 1 || strings.Count(got, "seqd|who|") != 1 {
			t.Errorf("%s:\n%s", command, got)
		}
	}
}
