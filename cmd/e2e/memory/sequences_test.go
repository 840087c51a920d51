package memory

import (
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// TestSequencesAboveTheLimitServe starts a server whose data has more sequences than its limit allows, as can happen
// after an upgrade.
func TestSequencesAboveTheLimitServe(t *testing.T) {
	dir := t.TempDir()
	first := seqdserver.ForTest(t, seqdserver.Options{DataDir: dir})
	sqltest.Run(t, first.DSN(), numbered("CREATE SEQUENCE s#;", 1000))
	sqltest.Run(t, first.DSN(), "CREATE DATABASE copy TEMPLATE postgres")
	must.OK(t, first.Kill9())

	second := seqdserver.ForTest(t, seqdserver.Options{DataDir: dir, Args: []string{"--catalog-memory", "1MiB"}})
	conn := sqltest.Connect(t, second.DSN())
	conn.Exec("SELECT count(nextval(seqrelid)) FROM pg_sequence")
	conn.Exec("ALTER SEQUENCE s0 RESTART 100; CREATE TEMP TABLE mine (id serial); CREATE TABLE plain (id bigint)")
	conn.Exec("DROP SEQUENCE s1; CREATE SEQUENCE s1")
	conn.Exec("CREATE DATABASE empty")
	conn.WantCode("CREATE SEQUENCE extra", "53200")

	conn.Exec("DROP DATABASE copy")
	conn.Exec(numbered("DROP SEQUENCE s#;", 400))
	conn.Exec("CREATE SEQUENCE extra")
}
