package testserver

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
)

// TestCaveats checks that a run says in one line why it proves less than it seems, and is silent otherwise.
func TestCaveats(t *testing.T) {
	psql := pgserver.Program(t, "psql")
	const dump = "SET seqd.skip_unsupported = on; SET check_function_bodies = false; CREATE TABLE t (during tstzrange);\n"
	const exclusion = "ALTER TABLE t ADD CONSTRAINT c EXCLUDE USING gist (during WITH &&);\n"
	const recreate = `-c "DROP DATABASE $PGDATABASE" -c "CREATE DATABASE $PGDATABASE"`
	const fill = `-c "CREATE TABLE t AS SELECT repeat('x', 900000)"`
	urls := []string{"DATABASE_URL=postgres:///app", "SHADOW_URL=postgres:///shadow"}

	for name, c := range map[string]struct {
		script, arguments string // The script of --init, and the arguments of psql.
		flags, env        []string
		want              string
	}{
		"skipped constraint": {script: dump + exclusion,
			want: "--init skipped parts of the schema (seqd does not support"},
		"hidden warnings": {script: "SET client_min_messages = error;" + dump + exclusion, want: "--init skipped"},
		"ignored error": {script: "\\set ON_ERROR_STOP off\nCREATE TABLE t (id nonsense);",
			want: "--init skipped"},
		"whole dump": {script: dump +
			"SELECT pg_catalog.set_config('search_path', '', false); ALTER TABLE public.t OWNER TO app;"},
		"a script's warning":  {script: "DO $$BEGIN RAISE WARNING 'x: the affected rows'; END$$;"},
		"two databases":       {env: urls, want: "DATABASE_URL, SHADOW_URL were one"},
		"one database, twice": {env: []string{urls[0], "DIRECT_URL=postgres://127.0.0.1:1/app"}},
		"recreate default":    {arguments: recreate, want: "pass --database NAME"},
		"alias": {script: "CREATE SEQUENCE s;", arguments: "-d seqd_run -c 'TABLE s'",
			flags: []string{"--database", "app"}},
		"recreate own":       {arguments: "-d postgres " + recreate, flags: []string{"--database", "app"}},
		"nearly full memory": {arguments: fill, flags: []string{"--table-memory", "1MiB"}},
		"only a dropped one": {arguments: "-d template1 -c 'DROP DATABASE postgres'"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			flags := c.flags
			if c.script != "" {
				flags = append(flags, "--init", write(t, "schema.sql", c.script))
			}

			cmd := command(t,
				append(flags, "--", "sh", "-c", psql+" -X -v ON_ERROR_STOP=1 -c '' "+c.arguments+" 2>&1")...)
			cmd.Env = append(cmd.Env, c.env...)

			got := run(t, cmd)
			lines := strings.Count(got.stderr, "\n")
			if lines != min(len(c.want), 1) || !strings.Contains(got.stderr, c.want) {
				t.Errorf("got %+v, want a line with %q", got, c.want)
			}
			if (got.status != 0) != (name == "recreate default") {
				t.Errorf("got %+v", got)
			}
		})
	}
}

// TestMigrationDirectories checks that --init builds the intended schema or fails, and says what it ignores.
func TestMigrationDirectories(t *testing.T) {
	psql := pgserver.Program(t, "psql")
	const up, down = "CREATE TABLE users (id int);\n", "DROP TABLE IF EXISTS users;\n"
	const goose = "-- +goose Up\n" + up + "-- +goose Down\n" + down + down

	for name, c := range map[string]struct {
		files   map[string]string
		created bool
		fails   bool
		want    string
	}{
		"goose": {files: map[string]string{"1.sql": goose}, fails: true,
			want: "db/1.sql:4: the comment on line 3 begins a down migration"},
		"included": {files: map[string]string{"all.sql": "\\set ON_ERROR_STOP off\n\\ir a/1.sql", "a/1.sql": goose},
			fails: true, want: "db/a/1.sql:4: the comment on line 3"},
		"no up file": {files: map[string]string{"1.up.sql": up, "2.down.sql": down}, fails: true,
			want: "db/2.down.sql:1: the file's name marks it as a down migration"},
		"versions": {files: map[string]string{"V2__a.sql": down, "V10__b.sql": up}, fails: true,
			want: "V10__b.sql would run before V2__a.sql"},

		"other names": {files: map[string]string{"1.SQL": up, "2.go": "", "README.md": ""},
			want: "--init ignored db/1.SQL, db/2.go; "},
		"scripts on top too": {files: map[string]string{"1.sql": up, "old/1.sql": goose}, created: true,
			want: "example=db/old/1.sql"},
		"Prisma": {files: map[string]string{"1/migration.sql": up},
			want: "does not run the scripts in subdirectories (directory=db example=db/1/migration.sql)"},
		"Maven": {files: map[string]string{"main/resources/db/migration/V1__users.sql": up}, want: "in subdirectories"},

		"empty down half": {files: map[string]string{"1.sql": "-- migrate:up\n" + up + "-- migrate:down\n"},
			created: true},
		"empty down file": {files: map[string]string{"2.down.sql": "-- Nothing.\n", "1.sql": up}, created: true},
		"golang-migrate":  {files: map[string]string{"1.down.sql": "DROP TABLE users", "1.up.sql": up}, created: true},
		"yoyo":            {files: map[string]string{"1.rollback.sql": "DROP TABLE users", "1.sql": up}, created: true},
		"included files": {files: map[string]string{"all.sql": `\ir a.inc`, "a.inc": `\ir b/1.sql`, "b/1.sql": up},
			created: true},
		"hidden subdirectory": {files: map[string]string{".git/1.sql": up, "notes/README": ""}},
		"empty":               {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			cmd := command(t, "--init", "db", "--", psql, "-XAtc", "SELECT to_regclass('users')")
			must.OK(t, os.Mkdir(filepath.Join(cmd.Dir, "db"), 0o700))
			for file, text := range c.files {
				file = filepath.Join(cmd.Dir, "db", file)
				must.OK(t, os.MkdirAll(filepath.Dir(file), 0o700))
				must.OK(t, os.WriteFile(file, []byte(text), 0o600))
			}

			got := run(t, cmd)
			if c.fails {
				hasHint := strings.Contains(got.stderr, "HINT: Instead of running migrations")
				if got.status != 125 || !strings.Contains(got.stderr, c.want) || !hasHint {
					t.Errorf("got %+v, want a failure with %q and a hint", got, c.want)
				}
				return
			}

			if got.status != 0 || (got.stdout == "users\n") != c.created {
				t.Errorf("got %+v; the table should exist: %t", got, c.created)
			}
			if strings.Count(got.stderr, "\n") != min(len(c.want), 1) || !strings.Contains(got.stderr, c.want) {
				t.Errorf("got %+v, want a line with %q", got, c.want)
			}
		})
	}
}
