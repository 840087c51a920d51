package testserver

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

var (
	// These patterns match the commands that a refusal prints, to redirect an address and to keep it.
	redirectHint = regexp.MustCompile(`temporary server, run: (.*)`)
	keepHint     = regexp.MustCompile(`real server, run: (.*)`)
)

// TestRefusalsAndHints checks that an address that cannot be redirected prevents the run, and follows both hints.
func TestRefusalsAndHints(t *testing.T) {
	t.Parallel()

	other := seqdserver.ForTest(t, seqdserver.Options{})
	sqltest.Connect(t, other.DSN()).Exec("CREATE SEQUENCE real")
	config, err := pgconn.ParseConfig(other.DSN())
	must.OK(t, err)

	// The application prints whether it has reached the real server. Its arguments name the host, port and database.
	app := environmentWins + "\n" + pgserver.Program(t, "psql") +
		` -XAt -U postgres -h $(printenv $1) -p $(printenv $2) -d $(printenv $3) -c "SELECT to_regclass('real') IS NOT NULL"`
	// This one takes a URL from the environment, or else from the only line of .env.
	dotted := pgserver.Program(t, "psql") + ` -XAt "${DB_URL:-$(cut -d= -f2 .env)}" -c "SELECT to_regclass('real') IS NOT NULL"`
	usual := fmt.Sprintf("DB_HOST=127.0.0.1\nDB_PORT=%d\nDB_NAME=postgres\nDB_PASSWORD=secret\n", config.Port)
	unusual := strings.ReplaceAll(usual, "DB_", "APP_DB_")
	const runUsual, runUnusual = "sh app DB_HOST DB_PORT DB_NAME", "sh app APP_DB_HOST APP_DB_PORT APP_DB_NAME"

	for name, c := range map[string]struct {
		dotenv, before, command string // The shell runs "before" first.
		hint, followed          string // A hint in words, and the line that follows it. By default, it is a command.
	}{
		"unusual":  {dotenv: unusual, command: runUnusual},
		"exported": {dotenv: unusual, before: fileWins + "; ", command: runUnusual},
		"suffix": {dotenv: usual + fmt.Sprintf("DB_PORT_TEST=%d\nDB_NAME_TEST=postgres\n", config.Port),
			command: "sh app DB_HOST DB_PORT_TEST DB_NAME_TEST"},
		"sourced": {dotenv: usual, command: "sh -c '" + fileWins + "; " + runUsual + "'",
			hint: "load it before you start seqd run", followed: fileWins + "; seqd run -- " + runUsual},
		"included": {dotenv: usual, command: "make -s", hint: "run make -e", followed: "seqd run -- make -e -s"},
		"cleared": {dotenv: usual, command: "env -i " + runUsual, hint: "pass the variable on",
			followed: "seqd run -- sh -c 'env -i DB_HOST=$DB_HOST DB_PORT=$DB_PORT " + runUsual + "'"},
		"dots": {dotenv: fmt.Sprintf("db.url=postgres://postgres@127.0.0.1:%d/postgres\n", config.Port), command: "sh dotted",
			hint: "a name without dots", followed: "sed s/db.url/DB_URL/ .env > new; mv new .env; seqd run -- sh dotted"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			if _, err := exec.LookPath("make"); err != nil && name == "included" {
				testskip.Missing(t, testskip.Clients, err)
			}

			// shell runs a line in a new project, as the user would type it.
			shell := func(line string) result {
				cmd := command(t)
				cmd.Args = []string{"sh", "-c", `seqd() { "$0" "$@"; }; ` + line, cmd.Path}
				cmd.Path = "/bin/sh"
				cmd.Env = append(cmd.Env, "MAKEFLAGS=")
				files := map[string]string{".env": c.dotenv, "app": app, "dotted": dotted, "Makefile": "-include .env\nt:\n\t" + runUsual}
				for name, text := range files {
					must.OK(t, os.WriteFile(filepath.Join(cmd.Dir, name), []byte(text), 0o600))
				}
				return run(t, cmd)
			}

			refusal := shell(c.before + "seqd run -- " + c.command)
			if refusal.status != 125 || refusal.stdout != "" || strings.Contains(refusal.stderr, "secret") ||
				!strings.Contains(refusal.stderr, c.hint) {
				t.Fatalf("got %+v", refusal)
			}

			follow := func(hint *regexp.Regexp, command string) string {
				if m := hint.FindStringSubmatch(refusal.stderr); m != nil {
					return c.before + strings.Replace(m[1], "COMMAND", command, 1)
				}
				return "false"
			}

			for line, want := range map[string]string{
				cmp.Or(c.followed, follow(redirectHint, c.command+" >/dev/null && "+c.command)): "f\n",
				follow(keepHint, c.command): "t\n",
			} {
				if got := shell(line); got.status != 0 || got.stdout != want {
					t.Errorf("after %s\n%s: got %+v, want %q", refusal.stderr, line, got, want)
				}
			}
		})
	}
}
