package options

import (
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

func TestDumpAndRestore(t *testing.T) {
	pgserver.Require(t)
	db := newDatabase(t, `CREATE SEQUENCE s; CREATE SEQUENCE unused; CREATE SEQUENCE events;
		CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, n bigserial)`)

	db.script(`LABEL s 'values=shuffled audit=blocks'
		LABEL unused 'values=shuffled'
		LABEL t_id_seq 'values=shuffled'
		LABEL t_n_seq 'values=shuffled'
		LABEL events 'values=time epoch=1288834974657'
		SELECT nextval('s'); INSERT INTO t DEFAULT VALUES; ALTER TABLE t ALTER id TYPE bigint`)

	archive := filepath.Join(t.TempDir(), "dump")
	_, err := pgserver.Run(t, "", "pg_dump", "-Fc", "-f", archive, db.dsn(1))
	must.OK(t, err)

	const next = `SELECT nextval('s'), nextval('unused'); INSERT INTO t DEFAULT VALUES RETURNING id, n;
		SELECT label FROM pg_seclabels ORDER BY objname`
	want := db.Output(next)
	for _, steps := range [][]string{{"-j3"}, {"-1"}, {"--schema-only", "--data-only -1"}} {
		copied := newDatabase(t, "")
		for _, flags := range steps {
			_, err := pgserver.Run(t, "",
				"pg_restore", append(strings.Fields(flags), "--exit-on-error", "-d", copied.dsn(1), archive)...)
			must.OK(t, err)
		}
		if got := copied.Output(next); got != want {
			t.Errorf("pg_restore %q:\ngot  %s\nwant %s", steps, got, want)
		}
	}
}

// TestCrashesAndRestore counts duplicates among the values of a small range, in which a wrong permutation or position
// would soon repeat a value. The load moves to a restored dump in the middle of the run.
func TestCrashesAndRestore(t *testing.T) {
	pgserver.Require(t)
	var all []int64
	dump := "CREATE SEQUENCE s MAXVALUE 1000000 CACHE 3; SECURITY LABEL ON SEQUENCE s IS 'values=shuffled'"
	for range 2 {
		// The clients keep dialing it while the server is down, so no other test may get it.
		listen, err := ports.Addr()
		must.OK(t, err)

		server := seqdserver.ForTest(t, seqdserver.Options{
			DataDir: filepath.Join(t.TempDir(), "data"),
			Listen:  listen,
			Args:    []string{"--cluster-listen", "off"},
		})

		address := dsn(server, "postgres")
		_, err = pgserver.Run(t, dump, "psql", "-X", "-v", "ON_ERROR_STOP=1", address)
		must.OK(t, err)
		count, stop := load(t, 4, func(int) string { return address })
		for range 2 {
			awaitMore(t, count, 1000)
			must.OK(t, server.Kill9())
			must.OK(t, server.Restart())
		}

		awaitMore(t, count, 1000)
		all = append(all, stop()...)
		dump = pgserver.Dump(t, dsn(server, "postgres"))
	}

	if n := duplicates(all); n > 0 {
		t.Errorf("%d duplicates among %d values", n, len(all))
	}
}

func TestSecretIsHidden(t *testing.T) {
	pgserver.Require(t)
	const secret = "5ec4e75ec4e75ec4e75ec4e75ec4e7aa"
	db := newDatabase(t, `CREATE SEQUENCE s; CREATE ROLE keeper; CREATE ROLE reader IN ROLE pg_read_all_data;
		CREATE ROLE watcher LOGIN IN ROLE pg_monitor; ALTER SEQUENCE s OWNER TO keeper; GRANT ALL ON s TO watcher`)
	db.Exec("SET log_statement = 'all'; SET log_min_duration_statement = 0")

	watcher := connect(t, db.dsn(0)+" user=watcher")
	var seen strings.Builder
	for _, label := range []string{
		"'values=shuffled secert=#'", "'values=shuffled secret=#0'", "'values=shuffled #'",
		"'values=#'", "'secret=# order=x'",
		"'values=shuffled secret=#", "'values=shuffled secret=#'", "$$secret = #$$",
		"'secret=#' -- " + strings.Repeat("x", 20000),
	} {
		_, err := db.TryOutput("SECURITY LABEL FOR seqd ON SEQUENCE s IS " + strings.ReplaceAll(label, "#", secret))
		if err != nil && outcome("", err) != "42601" { // A syntax error quotes the statement, but only to its sender.
			seen.WriteString(err.Error())
		}
		seen.WriteString(watcher.Output("SELECT * FROM pg_stat_activity"))
	}

	seen.WriteString(watcher.Output(
		"SELECT * FROM pg_seclabel; SELECT * FROM pg_seclabels; SELECT * FROM seqd.stat_sequences()"))

	// Unlike Dump, Run includes the warnings, which must not contain the secret either.
	dump, err := pgserver.Run(t, "", "pg_dump", "--no-owner", "--no-subscriptions", db.dsn(0)+" user=watcher")
	must.OK(t, err)
	db.Exec("SELECT 'end of the secret test'")

	sqltest.Eventually(t, "the last statement is logged", func() bool {
		return strings.Contains(sharedLog.String(), "end of the secret test")
	})

	for source, text := range map[string]string{"SQL": seen.String(), "dump": dump, "server log": sharedLog.String()} {
		if at := strings.Index(text, secret[:12]); at >= 0 {
			t.Errorf("%s contains the secret: %s", source, text[max(at-200, 0):at+12])
		} else if !strings.Contains(text, "SECURITY LABEL") {
			t.Errorf("%s does not contain the statement", source)
		}
	}

	if out, _ := pgserver.Run(t, dump, "psql", "-X", newDatabase(t, "").dsn(0)); strings.Contains(out, "ERROR") {
		t.Errorf("the dump of an unused sequence needs no secret, but failed to load:\n%s", out)
	}

	watcher.script(`LABELOF s => values=shuffled secret=hidden
		SELECT seqd.position_of('s', 1) => 42501`)
	for _, role := range []string{"keeper", "reader", "postgres"} {
		db.script("SET ROLE " + role +
			"\nSELECT seqd.position_of('s', 1)\nLABELOF s => values=shuffled secret=" + secret)
	}
}

func TestToolsRejectLabeledSequences(t *testing.T) {
	postgres := pgserver.ForTest(t, pgserver.Options{}).DSN("postgres")
	connect(t, postgres).Exec("CREATE SEQUENCE s; SELECT setval('s', 500)")

	for _, values := range []string{"values=shuffled", "values=time"} {
		db := newDatabase(t, "CREATE SEQUENCE s; SECURITY LABEL ON SEQUENCE s IS '"+values+"'")
		for _, args := range [][]string{
			{"sync", "--from", postgres, "--to", db.dsn(0)},
			{"sync", "--from", db.dsn(0), "--to", postgres},
			{"doctor", db.dsn(0)},
		} {
			out, err := seqdserver.Cmd(t.Context(), args...).CombinedOutput()
			if err == nil || !strings.Contains(string(out), values) {
				t.Errorf("seqd %s does not reject %s: %v\n%s", args[0], values, err, out)
			}
		}

		db.script("SELECT is_called FROM s => f")
	}

	connect(t, postgres).script("SELECT nextval('s') => 501")
}
