package testserver

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/clientenv"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testenv"
	"seqd/cmd/e2e/harness/testskip"
)

const example = "../../../examples/id-bugs"

// runIn runs seqd run in a directory of the repository.
func runIn(t *testing.T, dir string, env []string, args ...string) result {
	t.Helper()
	cmd := command(t, args...)
	cmd.Dir, cmd.Env = dir, slices.Concat(cmd.Env, env, []string{"PYTHONDONTWRITEBYTECODE=1"})
	return run(t, cmd)
}

// TestFrameworks runs test suites with --ids large. The suites check what the manual says about their sequence resets.
func TestFrameworks(t *testing.T) {
	testskip.Slow(t, testskip.NeedsProgram)

	python := clientenv.Python(t)
	schema, err := filepath.Abs(filepath.Join(example, "schema.sql"))
	must.OK(t, err)

	goTest := filepath.Join(t.TempDir(), "gotest")
	out, err := testenv.Tool("go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", goTest, "./testdata/gotest").
		CombinedOutput()
	if err != nil {
		t.Fatalf("go test -c: %v\n%s", err, out)
	}

	for name, c := range map[string]struct {
		dir, want string
		command   []string
	}{
		"pytest and Alembic": {"testdata", "3 passed",
			[]string{python, "-m", "pytest", "-q", "-p", "no:cacheprovider", "test_sqlalchemy.py"}},
		"Django": {"testdata/django", "Ran 6 tests",
			[]string{python, "-m", "django", "test", "--settings", "settings"}},
		"go test":      {"testdata/gotest", "PASS", []string{goTest}},
		"ActiveRecord": {"testdata", "ok", []string{"ruby", "resets.rb"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if _, err := exec.LookPath(c.command[0]); err != nil {
				testskip.Missing(t, testskip.Clients, err)
			}
			got := runIn(t, c.dir, nil, append([]string{"--ids", "large", "--init", schema, "--"}, c.command...)...)
			if got.status != 0 || !strings.Contains(got.stdout+got.stderr, c.want) {
				t.Errorf("status %d\n%s%s", got.status, got.stdout, got.stderr)
			}
		})
	}
}

func TestExampleWithBugs(t *testing.T) {
	testskip.Slow(t, testskip.NeedsProgram)

	node, modules := clientenv.Node(t)
	env := []string{"NODE_PATH=" + modules}
	tests := []string{node, "--test", "--test-reporter=tap"}

	check := func(server string, got result, want ...string) {
		for _, line := range want {
			if !strings.Contains(got.stdout, "\n"+line+" - ") || (got.status == 0) != (want[0] == "ok 1") {
				t.Errorf("%s: want %q, got status %d\n%s%s", server, line, got.status, got.stdout, got.stderr)
			}
		}
	}

	for mode, want := range map[string][]string{
		"ordinary": {"ok 1", "ok 2"},
		"distinct": {"not ok 1", "ok 2"},
		"large":    {"not ok 1", "not ok 2"},
	} {
		check(mode, runIn(t, example, env, append([]string{"--ids", mode, "--init", "schema.sql", "--"}, tests...)...),
			want...)
	}

	schema, err := os.ReadFile(filepath.Join(example, "schema.sql"))
	must.OK(t, err)
	dsn := pgserver.ForTest(t, pgserver.Options{}).DSN("postgres")
	sqltest.Connect(t, dsn).Exec(string(schema))
	cmd := exec.CommandContext(t.Context(), tests[0], tests[1:]...)
	cmd.Dir, cmd.Env = example, slices.Concat(os.Environ(), env, []string{"DATABASE_URL=" + dsn})
	check("PostgreSQL", run(t, cmd), "ok 1", "ok 2")
}

func TestSchemaDumpHidesTheRanges(t *testing.T) {
	dump := func(mode string) string {
		got := runIn(t, example, nil, "--ids", mode, "--init", "schema.sql",
			"--", pgserver.Program(t, "pg_dump"), "--schema-only", "--restrict-key=k")
		if got.status != 0 || !strings.Contains(got.stdout, "START WITH 1\n") {
			t.Fatalf("%s: got %+v", mode, got)
		}
		return got.stdout
	}

	schema := dump("large")
	if ordinary := dump("ordinary"); schema != ordinary {
		t.Errorf("got\n%s\nwant\n%s", schema, ordinary)
	}

	first := func(script string) string {
		return runIn(t, example, nil, "--ids", "large", "--init", script, "--", pgserver.Program(t, "psql"),
			"-XAtc", "SELECT nextval('orders_id_seq')").stdout
	}
	if got, want := first(write(t, "dump.sql", schema)), first("schema.sql"); got != want || len(got) < 17 {
		t.Errorf("the first ID is %q after the dump, and %q after the script", got, want)
	}
}
