package testserver

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/clientenv"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/testskip"
)

// project describes a shell script that runs under seqd run. In the script, "q DATABASE SQL" prints a query's result.
type project struct {
	env, flags           []string
	dotenv, init, script string
}

func (p project) run(t *testing.T) result {
	t.Helper()

	flags := p.flags
	if p.init != "" {
		flags = append(flags, "--init", write(t, "init.sql", p.init))
	}

	query := `q() { ` + pgserver.Program(t, "psql") + ` -XAtq -d "$1" -c "$2"; }; `
	cmd := command(t, append(flags, "--", "sh", "-ec", query+p.script)...)
	cmd.Env = append(cmd.Env, p.env...)
	must.OK(t, os.WriteFile(filepath.Join(cmd.Dir, ".env"), []byte(p.dotenv), 0o600))

	return run(t, cmd)
}

func TestVariablesLeadToOneDatabase(t *testing.T) {
	const (
		schema   = "CREATE SEQUENCE s; ALTER DATABASE postgres SET app.mode = 'test';"
		next     = ` "SELECT nextval('s')"; `
		all      = `q "$DATABASE_URL"` + next + `q $PGDATABASE` + next + `q $DB_NAME` + next
		create   = `q postgres "CREATE DATABASE $DB_NAME"; q '' 'CREATE SEQUENCE s'; `
		drop     = `q '' "DROP DATABASE $DB_NAME"; `
		template = `q postgres "CREATE DATABASE c TEMPLATE $PGDATABASE"; q c` + next
		name     = `q '' "SELECT datname FROM pg_database WHERE datname = '$PGDATABASE'"; `
	)

	// A session in "postgres" neither prevents a copy of the tests' database, nor ends when that is dropped.
	besideSession := `export PSQL=` + pgserver.Program(t, "psql") + `; $PSQL -XAtq -d postgres -c 'SELECT 1' ` +
		`-c '\! $PSQL -Xq -c "CREATE DATABASE c TEMPLATE $DB_NAME" -c "DROP DATABASE $DB_NAME (FORCE)"' ` +
		`-c "SELECT count(*) FROM pg_database WHERE datname = 'c'"`

	// Terminating the sessions of the tests' database spares the session in "postgres" that does it.
	terminate := `export PSQL=` + pgserver.Program(t, "psql") + ` SQL="SELECT pg_terminate_backend(pid) ` +
		`FROM pg_stat_activity WHERE datname = '$DB_NAME'"; ` +
		`$PSQL -Xq -c '\! $PSQL -XAtq -d postgres -c "$SQL" -c "SELECT 1"'`

	// Prints the databases that a dump connects to, and each sequence that it creates.
	dumpAll := func(flags string) string {
		return pgserver.Program(t, "pg_dumpall") + flags + ` | sed -n 's/^\\connect //p; s/^CREATE SEQUENCE //p' | uniq; `
	}

	chosen := []string{"--database", "app"}
	for what, c := range testskip.NamedCases(t, []string{"renamed", "own database"}, map[string]struct {
		project
		want string
	}{
		"renamed": {project{init: schema, script: name + all + template + `q postgres 'SHOW app.mode'`},
			"seqd_run 1 2 3 4 test"},
		"chosen":              {project{flags: chosen, init: schema, script: name + all + template}, "app 1 2 3 4"},
		"created":             {project{script: create + all}, "1 2 3"},
		"old name":            {project{script: `q postgres 'CREATE SEQUENCE s'; ` + all}, "1 2 3"},
		"created by workers":  {project{script: `for i in 1 2 3 4; do q '' "CREATE DATABASE $DB_NAME" && echo won & done; wait`}, "won"},
		"created after init":  {project{init: schema, script: `q postgres "CREATE DATABASE $DB_NAME"; ` + all}, "1 2 3"},
		"dropped":             {project{script: `q '' "DROP DATABASE $DB_NAME"; ` + name + `q '' 'SELECT 1'`}, "1"},
		"dropped from inside": {project{script: `for i in 1 2; do ` + create + all + drop + `done`}, "1 2 3 1 2 3"},
		"from a template": {project{init: "\\c template1\nCREATE SEQUENCE s;",
			script: `q '' "CREATE DATABASE $DB_NAME"; ` + all}, "1 2 3"},
		"new default": {project{init: "\\c template1\nDROP DATABASE postgres; CREATE DATABASE postgres;",
			script: `q postgres 'CREATE SEQUENCE s'; ` + all}, "1 2 3"},
		"terminated":   {project{script: terminate}, "t 1"},
		"open session": {project{script: besideSession}, "1 1"},
		"recreated": {project{init: schema, script: `q postgres "DROP DATABASE $DB_NAME"; ` + create + all},
			"1 2 3"},
		"dumped": {project{init: schema, script: dumpAll("") + dumpAll(" -l $DB_NAME")},
			"template1 postgres public.s template1 seqd_run public.s"},
		"read-only": {project{flags: []string{"--set", "default_transaction_read_only=on"}, script: name},
			"seqd_run"},
		"own database": {project{init: "CREATE DATABASE shop;", script: `echo ${DB_NAME:-shop} ${DB_USER:-app}`},
			"shop app"},
	}) {
		t.Run(what, func(t *testing.T) {
			t.Parallel()

			c.env = []string{"DB_HOST=127.0.0.1"}
			c.dotenv = "POSTGRES_PORT=1"
			if got := c.run(t); got.status != 0 || strings.Join(strings.Fields(got.stdout), " ") != c.want {
				t.Errorf("got %+v, want %q", got, c.want)
			}
		})
	}
}

func TestAddressesInFileAreRedirected(t *testing.T) {
	t.Parallel()

	p := project{
		dotenv: "\uFEFFexport DIRECT_URL=\"postgres://u:secret@127.0.0.1:1/live\" # comment\r\n" +
			"DB_HOST=127.0.0.1\r\nDB_PORT=1\r\nDB_NAME: live\r\nCACHE_URL=redis://127.0.0.1:1\r\n",
		script: `q "$DIRECT_URL" 'CREATE SEQUENCE s'; q "postgres://$DB_HOST:$DB_PORT/$DB_NAME" "SELECT nextval('s')"
			echo ${CACHE_URL-unset}`,
	}

	if got, want := p.run(t), (result{stdout: "1\nunset\n"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestURLsInFileWorkWithPsql(t *testing.T) {
	t.Parallel()

	p := project{
		dotenv: "DATABASE_URL=postgresql://u:secret@127.0.0.1:1/live?schema=public\n" +
			"SHADOW_URL=postgres://postgres@${PGHOST}:${PGPORT}/shadow-db?sslmode=disable",
		script: `q "$DATABASE_URL" 'CREATE DATABASE "shadow-db"'; q "$SHADOW_URL" 'SELECT current_database()'`,
	}

	if got, want := p.run(t), (result{stdout: "shadow-db\n"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestNodePostgresAcceptsTheURL(t *testing.T) {
	testskip.Slow(t, testskip.NeedsProgram)

	node, modules := clientenv.Node(t)
	p := project{
		env:    []string{"NODE_PATH=" + modules},
		dotenv: "APP=shop\nDATABASE_URL=postgres://127.0.0.1:1/${APP}?application_name=${APP}&sslmode=prefer",
		script: node + ` -e 'const pool = new (require("pg").Pool)({connectionString: process.env.DATABASE_URL})
			pool.query("SHOW application_name").then(r => console.log(r.rows[0].application_name)).finally(() => pool.end())'`,
	}

	if got, want := p.run(t), (result{stdout: "shop\n"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
