package testserver

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/otheruser"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/testskip"
)

// TestOtherUser runs a command that switches to another OS user, as su does, or a container that shares the network.
func TestOtherUser(t *testing.T) {
	t.Parallel()

	otheruser.Require(t)
	if _, err := exec.LookPath("setpriv"); err != nil {
		testskip.Missing(t, testskip.Root, err)
	}

	// The function "other" prints the role of a session, or "refused".
	other := fmt.Sprintf(`cd /; other() { HOME=/ setpriv --reuid=%d --regid=%[1]d --clear-groups %s `+
		`-XAtwc 'SELECT current_user' "$@" 2>/dev/null || echo refused; }; `,
		otheruser.Nobody, pgserver.Program(t, "psql"))

	steps := []struct{ script, want string }{
		{`other`, "postgres"},
		{`other -U tester`, "tester"},
		{`unset PGPASSWORD; other "$DATABASE_URL"`, "postgres"},
		{`unset PGPASSWORD; other "$DATABASE_URL?user=tester"`, "tester"},
		{`unset PGPASSWORD; other "$DSN"`, "postgres"},
		{`unset PGPASSWORD; other "${JDBC_URL#jdbc:}"`, "postgres"},
		{`PGPASSWORD=$DB_PASSWORD; other -h $DB_HOST -p $DB_PORT -U $DB_USER -d $DB_NAME`, "postgres"},
		{`PGPASSWORD=own; other -U tester`, "tester"},
		{`PGPASSWORD=own; other`, "refused"},
		{`unset PGPASSWORD; other`, "refused"},
	}

	p := project{
		dotenv: "DB_HOST=127.0.0.1\nDB_PASSWORD=secret\nDSN=host=127.0.0.1 port=1\n" +
			"JDBC_URL=jdbc:postgresql://127.0.0.1:1/\nPGSERVICE=live",
		script: other + `q '' "CREATE ROLE tester LOGIN PASSWORD 'own'"`,
	}

	var want string
	for _, step := range steps {
		p.script += "; (" + step.script + ")"
		want += step.want + "\n"
	}

	if got := p.run(t); got.status != 0 || got.stdout != want {
		t.Errorf("got %+v, want %q", got, want)
	}
}

func TestOwnUserNeedsNoPassword(t *testing.T) {
	t.Parallel()

	p := project{script: `PGPASSWORD=wrong; q '' 'SELECT 1'; unset PGPASSWORD; q '' 'SELECT 2'`}
	if got, want := p.run(t), (result{stdout: "1\n2\n"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// TestPasswordIsRandomAndHidden makes seqd run print the statements, its warnings and the report of a failure.
func TestPasswordIsRandomAndHidden(t *testing.T) {
	t.Parallel()

	p := project{
		flags:  []string{"--set", "log_statement=all"},
		dotenv: "A=postgres://127.0.0.1:1/a\nB=postgres://127.0.0.1:1/b",
		script: `echo $PGPASSWORD; q "$A" "CREATE ROLE tester PASSWORD '$PGPASSWORD'"; exit 1`,
	}

	first, second := p.run(t), p.run(t)
	password := strings.TrimSpace(first.stdout)
	if len(password) < 20 || first.stdout == second.stdout {
		t.Errorf("the passwords are %q and %q", first.stdout, second.stdout)
	}
	if !strings.Contains(first.stderr, "CREATE ROLE") || strings.Contains(first.stderr, password) {
		t.Errorf("got %+v", first)
	}
}
