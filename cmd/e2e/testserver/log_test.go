package testserver

import (
	"errors"
	"io"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/testskip"
)

// linePrefix matches the parts of a line of the server log that differ between runs.
var linePrefix = regexp.MustCompile(`time=\S+ level=INFO | pid=\d+ role=\S+ database=\S+| duration=\S+`)

// TestLoggingSettings checks that a setting shows its own lines, and nothing else from the server log.
func TestLoggingSettings(t *testing.T) {
	psql := pgserver.Program(t, "psql")
	const create, raise = "CREATE TABLE t (id int)", "DO $$BEGIN RAISE LOG 'here'; END$$"
	statement := func(message, sql string) string { return "msg=" + message + ` statement="` + sql + "\"\n" }

	for setting, want := range map[string]string{
		"timezone=UTC":                          "",
		"log_statement=none":                    "",
		"log_connections=off\nlog_lock_waits=0": "",
		"log_statement=all":                     statement("statement", create) + statement("statement", raise),
		" LOG_STATEMENT = ddl\nlog_duration=on": statement("statement", create) +
			strings.Repeat(`msg="statement done"`+"\n", 2),
		"log_min_duration_statement=0": statement(`"statement done"`, create) + statement(`"statement done"`, raise),
		"log_min_messages=log":         `msg="message from a function" severity=LOG text=here` + "\n",
		"log_connections=on": "seqd: warning: --set log_connections has no effect; seqd supports only these logging settings: " +
			"log_duration, log_min_duration_statement, log_min_messages, log_statement\n",
		"log_error_verbosity=terse\nlog_min_error_statement=fatal": "",
	} {
		t.Run(setting, func(t *testing.T) {
			t.Parallel()

			cmd := command(t, "--set", setting, "--superuser", "app", "--", psql, "-Xq", "-c", create, "-c", raise)
			cmd.Env = append(cmd.Env, "DB_HOST=localhost") // seqd run then has more statements of its own.
			got := run(t, cmd)
			got.stderr = linePrefix.ReplaceAllString(got.stderr, "")
			if got != (result{stderr: want}) {
				t.Errorf("got %+v, want %q", got, want)
			}
		})
	}
}

// manyStatements is a number of statements whose log does not fit into a pipe.
const manyStatements = 3000

// startUnread runs many statements and then a shell command, without reading standard error.
func startUnread(t *testing.T, then string) (*exec.Cmd, io.Reader) {
	cmd := command(t, "--set", "log_statement=all", "--", "sh", "-c", pgserver.Program(t, "psql")+" -XAt; "+then)
	cmd.Stdin = strings.NewReader(strings.Repeat("SELECT 1;\n", manyStatements))
	stdout, err := cmd.StdoutPipe()
	must.OK(t, err)
	stderr, err := cmd.StderrPipe()
	must.OK(t, err)
	must.OK(t, cmd.Start())

	_, err = io.ReadFull(stdout, make([]byte, manyStatements*len("1\n")))
	must.OK(t, err)
	return cmd, stderr
}

func TestSignalEndsARunWhoseLogIsUnread(t *testing.T) {
	t.Parallel()

	cmd, _ := startUnread(t, "kill -TERM $PPID; exec sleep 600")
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 143 {
		t.Errorf("got %v, want the status 143", err)
	}
}

// TestPagerGetsAllStatements reads standard error only after seqd run would otherwise have given up on it.
func TestPagerGetsAllStatements(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)
	t.Parallel()

	cmd, stderr := startUnread(t, "true")
	time.Sleep(3 * time.Second)

	log, err := io.ReadAll(stderr)
	must.OK(t, errors.Join(err, cmd.Wait()))
	if got := strings.Count(string(log), "SELECT 1;"); got != manyStatements {
		t.Errorf("got %d statements, want %d", got, manyStatements)
	}
}

// TestStatementsHideNoWarning logs more statements than the report of a failure has lines.
func TestStatementsHideNoWarning(t *testing.T) {
	t.Parallel()

	const statements = 1000
	cmd := command(t, "--set", "log_statement=all", "--init", write(t, "schema.sql", "DO $$BEGIN RAISE WARNING 'early'; END$$"),
		"--", pgserver.Program(t, "psql"), "-Xq", "-v", "ON_ERROR_STOP=1")
	cmd.Stdin = strings.NewReader(strings.Repeat("SELECT 1;\n", statements) + "SELECT 1/0;")

	got := run(t, cmd)
	_, report, _ := strings.Cut(got.stderr, "the temporary server logged:\n")
	if strings.Count(got.stderr, `statement="SELECT 1;"`) != statements || !strings.Contains(report, "message=early") ||
		strings.Count(report, "\n") != 1 {
		t.Errorf("got %d lines, and the report %q", strings.Count(got.stderr, "\n"), report)
	}
}
