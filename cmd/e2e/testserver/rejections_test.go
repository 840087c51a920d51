package testserver

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// outcome runs the statements, separated by "; ", in a schema of their own. It returns the first error and
// the warnings.
func outcome(t *testing.T, dsn, schema, script string) (failure *pgconn.PgError, warnings []string) {
	conn := sqltest.Connect(t, dsn, sqltest.OnNotice(func(n *pgconn.Notice) { warnings = append(warnings, n.Code) }))
	defer conn.Close()

	setup := fmt.Sprintf(`CREATE SCHEMA %s; SET search_path = %[1]s; CREATE TYPE e AS ENUM ('a', 'c'); CREATE TABLE t (id int PRIMARY KEY DEFAULT 1, e e, s text); `+
		`CREATE FUNCTION noise(n int) RETURNS text RETURN (SELECT left(string_agg(md5(g::text), '' ORDER BY g), n) FROM generate_series(0, n / 32) g); `, schema)
	for statement := range strings.SplitSeq(setup+script, "; ") {
		if err := conn.TryExec(statement); err != nil {
			if !errors.As(err, &failure) {
				t.Fatal(err)
			}
			break
		}
	}

	return failure, warnings
}

// TestRejectsWhatPostgreSQLRejects lets PostgreSQL judge some statements. If it rejects one, an ephemeral and a
// durable server must return the same error. Otherwise both must be silent.
func TestRejectsWhatPostgreSQLRejects(t *testing.T) {
	t.Parallel()

	pg := pgserver.ForTest(t, pgserver.Options{}).DSN("postgres")
	ephemeral := seqdserver.ForTest(t, seqdserver.Options{}).DSN()
	durable := seqdserver.ForTest(t, seqdserver.Options{DataDir: t.TempDir()}).DSN()

	const add, index = "BEGIN; ALTER TYPE e ADD VALUE 'b' BEFORE 'c'; ", "CREATE INDEX i ON t (s); "
	const gin = "CREATE TABLE g (a text[], b varchar[]); CREATE INDEX ON g USING gin (a); "
	scripts := []string{
		add + "ALTER TABLE t ALTER e SET DEFAULT 'b'",
		add + "INSERT INTO t (id, e) SELECT g, 'b' FROM generate_series(1, 3) g",
		add + "SELECT '{a,b}'::e[]",
		add + "SELECT enum_range(NULL::e)",
		add + "ALTER TYPE e ADD VALUE 'z'; SELECT enum_last(NULL::e)",
		add + "ALTER TYPE e RENAME VALUE 'b' TO 'x'; SELECT 'x'::e",
		add + "CREATE INDEX ON t (id) WHERE e = 'b'",
		add + "SELECT enum_first(NULL::e), enum_range(NULL, 'a'::e), 'c'::e; INSERT INTO t (e) VALUES ('a'); COMMIT; SELECT 'b'::e",
		add + "ALTER TYPE e ADD VALUE 'x' AFTER 'b'; ALTER TYPE e ADD VALUE IF NOT EXISTS 'd'; COMMIT AND CHAIN; SELECT 'x'::e",
		"BEGIN; ALTER TYPE e RENAME VALUE 'a' TO 'x'; SELECT 'x'::e",
		"BEGIN; CREATE TYPE n AS ENUM ('a'); SELECT 'a'::n",
		"BEGIN; SAVEPOINT s; ALTER TYPE e ADD VALUE 'b'; ROLLBACK TO s; CREATE TYPE n AS ENUM ('a', 'b'); SELECT enum_range(NULL::n)",

		index + "INSERT INTO t (s) VALUES (noise(2692))",
		index + "INSERT INTO t (s) VALUES (noise(2740))",
		index + "INSERT INTO t (s) VALUES (noise(9000))",
		index + "INSERT INTO t (s) VALUES (repeat('abc', 20000))",
		index + "INSERT INTO t (s) VALUES (repeat(noise(1000), 4))",
		index + "INSERT INTO t (s) VALUES ('a'); UPDATE t SET s = noise(3000)",
		"INSERT INTO t (s) VALUES (noise(3000)); " + index + "SELECT",
		"INSERT INTO t (s) VALUES (noise(3000)); ALTER TABLE t ADD UNIQUE (s)",
		"CREATE UNIQUE INDEX ON t (lower(s)); INSERT INTO t (s) VALUES (noise(3000))",
		"CREATE INDEX ON t (id, s, s); INSERT INTO t (s) VALUES (noise(1400))",
		"CREATE INDEX ON t (id) INCLUDE (s); INSERT INTO t (s) VALUES (noise(2780))",
		"CREATE INDEX ON t (id) INCLUDE (s); INSERT INTO t (s) VALUES (noise(2688))",
		"CREATE INDEX ON t (s) WHERE id > 1; CREATE INDEX ON t (md5(s)); CREATE INDEX ON t USING hash (s); INSERT INTO t (s) VALUES (noise(3000))",
		index + "INSERT INTO t (s) VALUES (translate(noise(3200), 'abcdef', '012345'))",
		index + "INSERT INTO t (s) VALUES (translate(noise(6000), '0123456789abcdef', 'acgtacgtacgtacgt'))",

		gin + "INSERT INTO g VALUES (ARRAY[NULL, noise(2700), noise(2699), repeat('a', 9000)], NULL), (NULL, '{}')",
		gin + "INSERT INTO g (a) VALUES (ARRAY['a', noise(2800)])",
		gin + "INSERT INTO g (a) VALUES (ARRAY[noise(9000)])",
		gin + "INSERT INTO g (b) VALUES (ARRAY[noise(2800)]); CREATE INDEX ON g USING gin (a, b)",
		"CREATE TABLE g (j jsonb); CREATE INDEX ON g USING gin (j); INSERT INTO g VALUES (to_jsonb(noise(9000)))",

		"CREATE INDEX ON t ((s::int)); INSERT INTO t (s) VALUES ('x')",
		"INSERT INTO t (s) VALUES ('x'); CREATE INDEX ON t ((s::int))",
		"CREATE DOMAIN d AS int CHECK (VALUE > 0); CREATE INDEX ON t ((s::d)); INSERT INTO t (s) VALUES ('0')",
		"CREATE TABLE u (s text COMPRESSION lz4); CREATE INDEX ON u (s); INSERT INTO u VALUES (noise(2500) || repeat('a', 400))",
		"CREATE INDEX ON t ((s::int)); INSERT INTO t (s) VALUES ('1'); DO $$BEGIN INSERT INTO t (s) VALUES ('x');EXCEPTION WHEN unique_violation THEN END$$",
		"CREATE INDEX ON t (id) WHERE 1 / id > 0; INSERT INTO t (id) VALUES (0)",
		"CREATE INDEX ON t ((s::int)) WHERE s ~ '^[0-9]+$'; INSERT INTO t (s) VALUES ('x')",

		"CREATE TEMP TABLE child (id int REFERENCES t)",
		"CREATE TEMP TABLE parent (id int PRIMARY KEY); CREATE TEMP TABLE child (id int PRIMARY KEY REFERENCES parent, up int REFERENCES child)",
	}

	for i, script := range scripts {
		schema := fmt.Sprint("s", i)
		want, _ := outcome(t, pg, schema, script)

		for name, dsn := range map[string]string{"ephemeral": ephemeral, "durable": durable} {
			got, noise := outcome(t, dsn, schema, script)
			if fmt.Sprint(got) != fmt.Sprint(want) || noise != nil {
				t.Errorf("%s\n%s: %v %v\nPostgreSQL: %v", script, name, got, noise, want)
			}
		}
	}

	const newType = "BEGIN; CREATE TYPE n AS ENUM ('a'); ALTER TYPE n ADD VALUE 'b'; SELECT 'b'::n"
	if failure, _ := outcome(t, pg, "differs", newType); failure == nil {
		t.Errorf("PostgreSQL 15 accepts %s", newType)
	}
	for _, dsn := range []string{ephemeral, durable} {
		got, warnings := outcome(t, dsn, "differs", newType)
		if got != nil || !slices.Equal(warnings, []string{"55P04"}) {
			t.Errorf("%s\ngot %v %v, want only a warning, because PostgreSQL 18 accepts it", newType, got, warnings)
		}
	}

	later := seqdserver.ForTest(t, seqdserver.Options{Args: []string{"--postgresql-version", "18"}}).DSN()
	pg18 := pgserver.ForTest(t, pgserver.Options{Bin: pgserver.Require18(t)}).DSN("postgres")
	for i, script := range []string{newType, scripts[0]} {
		want, _ := outcome(t, pg18, fmt.Sprint("s", i), script)
		got, noise := outcome(t, later, fmt.Sprint("s", i), script)
		if fmt.Sprint(got) != fmt.Sprint(want) || noise != nil {
			t.Errorf("%s\nseqd:          %v %v\nPostgreSQL 18: %v", script, got, noise, want)
		}
	}
}
