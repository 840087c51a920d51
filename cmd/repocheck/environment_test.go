package repocheck

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/testenv"
)

// TestTestsIgnoreTheirCaller checks that testenv is part of each test program that has code which reads the variables
// or files of a PostgreSQL client, or seqd's settings.
func TestTestsIgnoreTheirCaller(t *testing.T) {
	const isolation = module + "/cmd/e2e/harness/testenv"
	readers := []string{
		"github.com/jackc/pgx/v5",
		"github.com/jackc/pgx/v5/pgconn",
		"github.com/lib/pq",
		"github.com/alecthomas/kong",
	}

	code := repository(t, false)
	for dir, imports := range repository(t, true) {
		tests, _ := filepath.Glob(filepath.Join("..", "..", dir, "*_test.go"))
		linked := dependencies(code, imports)

		affected := len(tests) > 0 && slices.ContainsFunc(readers, func(path string) bool { return linked[path] })
		if affected && !linked[isolation] {
			t.Errorf("%s: the tests depend on the caller's environment: import _ %q in one of them", dir, isolation)
		}
	}
}

// dependencies returns the given imports, and all that the repository's packages among them import in turn.
func dependencies(code map[string]map[string]bool, imports map[string]bool) map[string]bool {
	found := map[string]bool{}
	for queue := slices.Collect(maps.Keys(imports)); len(queue) > 0; queue = queue[1:] {
		path := queue[0]
		if dir, own := strings.CutPrefix(path, module+"/"); own && !found[path] {
			queue = slices.AppendSeq(queue, maps.Keys(code[dir]))
		}
		found[path] = true
	}

	return found
}

// TestBuildsUseTheCallersEnvironment finds commands that would lack the caller's caches and proxies.
func TestBuildsUseTheCallersEnvironment(t *testing.T) {
	direct := regexp.MustCompile(`exec\.Command(\(|Context\([^,]+,)\s*"(go|git)"`)
	goFiles(t, func(path string, source []byte) {
		if strings.HasPrefix(path, "cmd/e2e/") && direct.Match(source) {
			t.Errorf("%s: run go and git with testenv.Tool", path)
		}
	})
}

// TestSwitchesAreListed checks that a contributor can find every environment variable that changes what a test does,
// and that the variable reaches the test.
func TestSwitchesAreListed(t *testing.T) {
	const internal = "SEQD_DEFERRED SEQD_EXAMPLES_PAGE INTERVAL_MS PATH HOME" // The tests set these themselves.
	listed := read(t, "docs/internals/tests.md") + read(t, "Makefile") + read(t, ".ci/run")

	// Separate expressions are much faster, because each begins with a literal.
	var uses []*regexp.Regexp
	for _, before := range []string{
		`Getenv\(`, `LookupEnv\(`, `envNumber\(`, `number\(t, `, `variable\(t, `, `Env += `,
	} {
		uses = append(uses, regexp.MustCompile(before+`"([A-Z_]+)"`))
	}

	goFiles(t, func(path string, source []byte) {
		if !strings.HasSuffix(path, "_test.go") && !strings.HasPrefix(path, "cmd/e2e/") {
			return
		}
		for _, use := range uses {
			for _, m := range use.FindAllSubmatch(source, -1) {
				switch name := string(m[1]); {
				case slices.Contains(strings.Fields(internal), name):
				case !strings.Contains(listed, name):
					t.Errorf("%s reads %s: list it in docs/internals/tests.md", path, name)
				case !testenv.Keeps(name):
					t.Errorf("%s reads %s: add it to cmd/e2e/harness/testenv/testenv.go:kept", path, name)
				}
			}
		}
	})
}
