package testserver

import (
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/pgserver"
)

// TestCaveats checks that a run says in one line why it proves less than it seems, and is silent otherwise.
func TestCaveats(t *testing.T) {
	psql := pgserver.Program(t, "psql")
	const dump = "SET check_function_bodies = false; CREATE TABLE t (during tstzrange);\n"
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
