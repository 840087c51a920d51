package testserver

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// These shell commands load the file .env. As with most libraries, the first lets the environment win.
const (
	environmentWins = `while IFS== read -r name value; do eval "[ -n \"\${$name+set}\" ] || export $name=\"$value\""; done < .env`
	fileWins        = `set -a; . ./.env`
)

// application is a test command with a random mix of variables and a .env file.
type application struct {
	environment, dotenv []string
	script              string
}

// newApplication returns a command that prints the server's version and its database. Without seqd run, it reaches the
// given port, if it connects at all.
func newApplication(r *rand.Rand, psql string, port int, services string) application {
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	database := func() string { return pick("app_test", "app_test", "app", "postgres") }
	prefix := pick("DB_", "DATABASE_", "POSTGRES_", "PG")
	var a application

	// place puts a variable in the environment, in the file, in both or in neither.
	place := func(name string, value func() string) string {
		where := r.IntN(7)
		if where < 3 {
			a.environment = append(a.environment, name+"="+value())
		}
		if where >= 2 && where < 6 {
			a.dotenv = append(a.dotenv, name+"="+value())
		}
		return name
	}

	constant := func(value any) func() string { return func() string { return fmt.Sprint(value) } }

	name := place(pick(prefix+"DATABASE", prefix+"DATABASE", "DB_NAME", "POSTGRES_DB", "TEST_DB_NAME"), database)
	var target string
	switch r.IntN(9) {
	case 0:
		a.dotenv = append(a.dotenv,
			fmt.Sprintf("TEST_URL=postgres://postgres@127.0.0.1:%d/%s", port, pick("", "app_test", "${"+name+"}")))
		target = `"$TEST_URL"`
	case 1:
		a.environment = append(a.environment, "PGSERVICEFILE="+services)
		place("PGSERVICE", func() string { return pick("server", "app") })
	case 2: // seqd does not know these variables.
		target = fmt.Sprintf(`-p "${%s:-1}" -U postgres -d "${%s:-app_test}"`,
			place("APP_DB_PORT", constant(port)), name)
	case 3: // The application has its own server, and a default for the database.
		place(prefix+"USER", constant("postgres"))
		target = fmt.Sprintf(`-p %d -U postgres -d "${%sDB:-app_test}"`, port, pick("DB_", "DATABASE_"))
	case 4: // The application has its own server, and takes only the name from a variable.
		target = fmt.Sprintf(`-p %d -U postgres -d "${%s:?}"`, port, name)
	default:
		target = fmt.Sprintf(`-h "${%s:-127.0.0.1}" ${%s:+-p $%[2]s} ${%s:+-U $%[3]s} ${%s:+-d $%[4]s}`,
			place(prefix+"HOST", constant("127.0.0.1")), place(prefix+"PORT", constant(port)),
			place(prefix+"USER", constant("postgres")), name)
	}

	// Without a port, psql would try the default one. Port 1 keeps the test away from this machine's own server.
	a.script = fmt.Sprintf(`%s; export PGHOST=${PGHOST:-127.0.0.1} PGPORT=${PGPORT:-1}; %s -XAtc "SELECT version() LIKE '%%seqd%%', current_database()" %s`,
		pick(environmentWins, environmentWins, fileWins), psql, target)
	return a
}

// reaches runs the application with cmd, and returns the database of PostgreSQL that it has reached. It returns "seqd"
// for the temporary server, and "" if the connection has failed.
func (a application) reaches(t *testing.T, cmd *exec.Cmd) string {
	cmd.Dir, cmd.Env = t.TempDir(),
		append([]string{"PATH=/usr/bin:/bin", "HOME=" + os.Getenv("HOME")}, a.environment...)
	must.OK(t, os.WriteFile(filepath.Join(cmd.Dir, ".env"),
		[]byte(strings.Join(append(a.dotenv, "OTHER=1\n"), "\n")), 0o600))

	isSeqd, database, _ := strings.Cut(strings.TrimSpace(run(t, cmd).stdout), "|")
	if isSeqd == "t" {
		return "seqd"
	}

	return database
}

// TestRunIsNeverMoreDangerous checks that a command under seqd run reaches the temporary server, no server, or the same
// database of the real server as without it.
func TestRunIsNeverMoreDangerous(t *testing.T) {
	t.Parallel()

	psql := pgserver.Program(t, "psql")
	pg := pgserver.ForTest(t, pgserver.Options{})
	for _, database := range []string{"app", "app_test"} {
		sqltest.Connect(t, pg.DSN("postgres")).Exec("CREATE DATABASE " + database)
	}

	server := fmt.Sprintf("host=127.0.0.1\nport=%d\nuser=postgres\n", pg.Port)
	services := write(t, "services", "[server]\n"+server+"[app]\ndbname=app\n"+server)

	redirected := 0
	for seed := range testskip.Seeds(t, max(1, testskip.Scaled(t, 1))) {
		r := rand.New(rand.NewPCG(seed, 101))
		for range 60 {
			a := newApplication(r, psql, pg.Port, services)
			alone := a.reaches(t, exec.CommandContext(t.Context(), "sh", "-c", a.script))
			switch under := a.reaches(t, command(t, "--", "sh", "-c", a.script)); {
			case under == "seqd":
				redirected++
			case under != "" && alone != "" && under != alone:
				t.Errorf("alone, the command reaches %s, but under seqd run it reaches %s:\n%q", alone, under, a)
			}
		}
	}

	if redirected == 0 {
		t.Error("no command has reached the temporary server")
	}
}
