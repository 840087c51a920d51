package e2e

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/e2e/harness/tooltest"
)

// postgresWithKeys reserves the shared PostgreSQL, on which the extension seqd_keys can be created.
func postgresWithKeys(t *testing.T) *pgserver.Server {
	t.Helper()

	pg := thePostgres(t)
	if !pg.Server.HasKeysExtension() {
		testskip.Missing(t, testskip.Postgres, pgserver.ErrNoExtensionDir)
	}

	env, err := pg.Fresh(false)
	must.OK(t, err)
	t.Cleanup(func() { must.OK(t, env.Close()) })
	return pg.Server
}

// keysFixture creates %d keys. Some of them have characters that COPY must escape, and one is outside the bounds.
const keysFixture = `
CREATE SCHEMA "Ids"; CREATE EXTENSION seqd_keys SCHEMA "Ids"; SET search_path = public, "Ids";
CREATE SEQUENCE invoices START 1000; CREATE SEQUENCE "Ids"."count down" INCREMENT -1;
CREATE TABLE notes (id bigint DEFAULT nextval('invoices', 'notes'));
CREATE VIEW next_note AS SELECT nextvals('invoices', ARRAY['notes']);
INSERT INTO sequence_keys SELECT 'invoices', 'key ' || n, 1000 + n FROM generate_series(1, %d) n;
INSERT INTO sequence_keys VALUES ('invoices', 'below', 5), ('"count down"', '', -7);
INSERT INTO sequence_requests VALUES ('invoices', E'tab\t\\.\n''é', E'\\N', 1000), ('invoices', 'key 9', 'old', 1002), ('"count down"', '', '', -3)`

const keysDigest = `
SELECT count(*), sum(hashtext(concat_ws('/', sequence, key, last_value))) FROM "Ids".sequence_keys;
SELECT sequence::text, key, request, value FROM "Ids".sequence_requests ORDER BY value;
SELECT pg_get_expr(adbin, adrelid), pg_get_viewdef('next_note') FROM pg_attrdef`

// TestDumpKeys restores keys and requests from each server into the other one, in every way that pg_dump offers.
// A scale above 1 multiplies the number of keys, and adds the restores into the server that was dumped.
func TestDumpKeys(t *testing.T) {
	t.Parallel()

	pg := postgresWithKeys(t)
	psql := pgserver.Program(t, "psql")
	dump := pgserver.Program(t, "pg_dump")
	restore := pgserver.Program(t, "pg_restore")
	env, err := theSeqd(t).Fresh(false)
	must.OK(t, err)
	t.Cleanup(func() { must.OK(t, env.Close()) })

	servers := map[string]string{"postgres": pg.Addr(), "seqd": env.Addr()}
	sql := func(addr, database string, args ...string) string {
		return clientRun(t, addr, psql, append([]string{"-XqAt", "-v", "ON_ERROR_STOP=1", "-d", database}, args...)...)
	}

	silent := func(out string) {
		t.Helper()
		if strings.TrimSpace(out) != "" {
			t.Fatal(out)
		}
	}

	const fewKeys = 300
	count := max(fewKeys, testskip.Scaled(t, fewKeys))
	for _, addr := range servers {
		silent(sql(addr, "postgres", "-c", fmt.Sprintf(keysFixture, count)))
	}

	want := sql(servers["postgres"], "postgres", "-c", keysDigest)
	schema := func(server string) string {
		// seqd announces keys in a comment, or else in a label.
		return whoDumped.ReplaceAllString(clientRun(t, servers[server], dump, "--schema-only",
			"--no-comments", "--no-security-labels", "postgres"), "")
	}
	if want, got := schema("postgres"), schema("seqd"); want != got {
		t.Errorf("pg_dump --schema-only differs between PostgreSQL and seqd: %s", firstDifference(want, got))
	}

	for from, source := range servers {
		archive := filepath.Join(t.TempDir(), "archive")
		silent(clientRun(t, source, dump, "-Fc", "-f", archive, "postgres"))
		silent(clientRun(t, source, dump, "-f", archive+".sql", "postgres"))

		for to, addr := range servers {
			for _, way := range []string{"psql", "--single-transaction", "--jobs=2"} {
				if to == from && count == fewKeys {
					continue
				}

				silent(sql(addr, "postgres", "-c", "CREATE DATABASE copy TEMPLATE template0"))
				if way == "psql" {
					silent(sql(addr, "copy", "-o", os.DevNull, "-f", archive+".sql"))
				} else {
					silent(clientRun(t, addr, restore, way, "-d", "copy", archive))
				}

				if got := sql(addr, "copy", "-c", keysDigest); got != want {
					t.Errorf("the keys differ after a restore with %s from %s to %s: %s",
						way, from, to, firstDifference(want, got))
				}

				t.Logf("restored from %s to %s with %s", from, to, way)
				silent(sql(addr, "postgres", "-c", "DROP DATABASE copy"))
			}
		}
	}

	for _, command := range []string{`\dx seqd_keys`, `\df "Ids".nextval*`, `\dt "Ids".*`, `\di "Ids".*`} {
		want := sql(servers["postgres"], "postgres", "-c", command)
		got := sql(servers["seqd"], "postgres", "-c", command)
		if want != got {
			t.Errorf("%s: %s", command, firstDifference(want, got))
		}
	}

	for command, shows := range map[string]string{
		`\dx+ seqd_keys`:          `function "Ids".nextvals(regclass,text[])`,
		`\d+ "Ids".sequence_keys`: "last_value|bigint||not null",
		`\df seqd.*keys`:          "sequence regclass, skip bigint, OUT resumed boolean",
	} {
		if got := sql(servers["seqd"], "postgres", "-c", command); !strings.Contains(got, shows) {
			t.Errorf("%s does not show %q:\n%s", command, shows, got)
		}
	}
}

// TestGaplessNumbers follows the procedure in docs/gapless.md, and then moves the result to PostgreSQL with the
// commands in the extension's README.
func TestGaplessNumbers(t *testing.T) {
	t.Parallel()

	pgserver.Require(t)
	s := seqdserver.ForTest(t, seqdserver.Options{Args: []string{"--cluster-listen", "off"}})
	seqd := sqltest.Connect(t, s.DSN())
	seqd.Exec("CREATE EXTENSION seqd_keys; CREATE SEQUENCE invoices START 1000 WITH (keys = gapless)")
	pg := postgresWithKeys(t)
	application := sqltest.Connect(t, pg.DSN("postgres"))
	numberDocuments(t, application, seqd)

	_, port, _ := net.SplitHostPort(pg.Addr())
	here := strings.NewReplacer("5432", port, "5433", fmt.Sprint(s.Port()),
		"seqd.sql", filepath.Join(t.TempDir(), "seqd.sql"))
	move := manual.Section(t, "examples/seqd_keys/README.md", "Moving to PostgreSQL")
	for _, command := range manual.Blocks(move)[0].Commands {
		words := strings.Fields(here.Replace(command))
		_, err := pgserver.Run(t, "", words[0], words[1:]...)
		must.OK(t, err)
	}

	var next, repeated int64
	must.OK(t, application.QueryRow(t.Context(),
		"SELECT nextval('invoices', 'tenant 1'), nextval('invoices', 'tenant 0', 'document 4')").
		Scan(&next, &repeated))
	if next != 1006 || repeated != 1001 {
		t.Errorf("PostgreSQL continues with %d and repeats %d, want 1006 and 1001", next, repeated)
	}
}

// numberDocuments follows the page's procedure for gapless numbers. Its workers fail after each step in turn.
func numberDocuments(t *testing.T, application, seqd *sqltest.Conn) {
	steps := keysStatements(t, "The procedure")
	table := steps[0]
	create := steps[1]
	allocate := steps[2]
	record := steps[3]
	unnumbered := steps[4]

	number := func(id, key string, store bool) {
		n := sqltest.Value[int64](seqd, allocate, key, id)
		if store {
			application.Exec(record, n, id)
		}
	}

	application.Exec(table)
	for i := range 12 {
		id := fmt.Sprint("document ", i)
		key := fmt.Sprint("tenant ", i%2)
		application.Exec(create, id, key)
		if i%3 > 0 {
			number(id, key, i%3 == 2)
		}
	}

	rows, _ := application.Query(t.Context(), unnumbered)
	pending, err := pgx.CollectRows(rows, pgx.RowToStructByPos[struct{ ID, Key string }])
	must.OK(t, err)

	for _, d := range pending {
		number(d.ID, d.Key, true)
	}

	numbers := sqltest.Value[string](application,
		"SELECT string_agg((number - 1000)::text, '' ORDER BY number_key, number) FROM documents")
	if numbers != "012345012345" {
		t.Errorf("the document numbers, as offsets from START, are %s, want 012345012345", numbers)
	}
}

// TestIssuedNumbers follows the remedy for a table that is partitioned by date, in docs/gapless.md.
func TestIssuedNumbers(t *testing.T) {
	t.Parallel()

	shop := tooltest.InPostgres(t, `
CREATE TABLE documents (id text, number_key text, number bigint, month int, UNIQUE (number_key, number, month))
PARTITION BY LIST (month);
CREATE TABLE january PARTITION OF documents FOR VALUES IN (1); CREATE TABLE later PARTITION OF documents DEFAULT;
INSERT INTO documents VALUES ('old', 'k', 1, 1), ('a', 'k', NULL, 1), ('b', 'k', NULL, 2)`)

	shop.Exec(manual.Code(t, "docs/gapless.md", "The unique index")[0])

	const store = "UPDATE documents SET number = coalesce(number, %d) WHERE id = '%s'" // As in the example programs.
	for range 2 {
		shop.Exec(fmt.Sprintf(store, 2, "a"))
	}

	shop.Exec("INSERT INTO documents VALUES ('canceled', 'k', 3, 1)")
	for taken := 1; taken <= 3; taken++ {
		shop.WantCode(fmt.Sprintf(store, taken, "b"), "23505")
	}

	shop.Exec(fmt.Sprintf(store, 4, "b"))
	shop.WantCode("INSERT INTO documents VALUES ('a', 'k', 2, 2)", "23505") // Partitions can repeat an ID too.
	shop.WantCode("UPDATE documents SET month = 2", "23505")
	shop.Exec("SET search_path = ''; INSERT INTO public.documents VALUES ('c', 'k', 5, 2); RESET search_path")

	got := shop.Rows("SELECT string_agg(id || number, ' ' ORDER BY number) FROM documents").First()
	if got != "old1 a2 canceled3 b4 c5" {
		t.Errorf("the documents are %s", got)
	}
}

// TestKeyChangesAreBounded checks that uncommitted keys cannot fill the server's memory, and that a scan streams.
func TestKeyChangesAreBounded(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)
	t.Parallel()

	server := seqdserver.ForTest(t, seqdserver.Options{Args: []string{
		"--table-memory", "1MiB", "--statement-memory", "1MiB",
	}})
	conn := sqltest.Connect(t, server.DSN())
	run := func(sql, want string) {
		t.Helper()
		if tag, err := conn.Conn.Exec(t.Context(), sql); !strings.Contains(fmt.Sprint(tag, err), want) {
			t.Fatalf("%s: %v, %v; want %s", sql, tag, err, want)
		}
	}

	const load = "INSERT INTO sequence_keys SELECT 's', n, 1 FROM (SELECT generate_series(%d, %d) n) numbers"
	run("CREATE EXTENSION seqd_keys; CREATE SEQUENCE s", "CREATE SEQUENCE")
	run(fmt.Sprintf(load, 1, 1_000_000_000), "uncommitted changes to keys and requests (SQLSTATE 53200)")
	run(fmt.Sprintf(load, 1, 25_000), "INSERT 0 25000")
	run(fmt.Sprintf(load, 25_001, 50_000), "INSERT 0 25000")
	run("TABLE sequence_keys", "SELECT 50000")
	run("DELETE FROM sequence_keys", "53200")
	run("SET statement_timeout = 50", "SET")
	run("SELECT FROM sequence_keys WHERE md5(repeat(key, 20000)) = ''", "57014")
}
