package scenario

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// Dir is the directory, relative to a package, that holds the package's scenario files.
const Dir = "testdata/scenarios"

// InProcessPackages are the packages whose InProcess cases run without a seqd process, as glob patterns relative to
// the root of the repository. The tests are TestScenarios in server/sql and in server/session.
var InProcessPackages = []string{"server/sql/*", "server/session"}

// Name returns the name of a scenario file, which is also the name of its subtest.
func Name(path string) string { return strings.TrimSuffix(filepath.Base(path), ".txt") }

// FromPostgres18 reports whether a scenario file is recorded from PostgreSQL 18 instead of 15. The name of
// such a file ends in _pg18.txt.
func FromPostgres18(path string) bool { return strings.HasSuffix(Name(path), "_pg18") }

// Find returns the paths of the scenario files of some packages, sorted by name. Each package is a
// glob pattern relative to root and must have files. Names must be unique, because tests and comments
// refer to a file by its name alone.
func Find(root string, packages ...string) ([]string, error) {
	var paths []string
	for _, p := range packages {
		pattern := filepath.Join(root, p, Dir, "*.txt")
		found, err := filepath.Glob(pattern)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			return nil, fmt.Errorf("no scenario files match %s", pattern)
		}

		paths = append(paths, found...)
	}

	slices.SortFunc(paths, func(a, b string) int { return strings.Compare(Name(a), Name(b)) })
	for i := 1; i < len(paths); i++ {
		if Name(paths[i-1]) == Name(paths[i]) {
			return nil, fmt.Errorf("%s and %s have the same name", paths[i-1], paths[i])
		}
	}

	return paths, nil
}

// FindAll returns the paths of all scenario files in the repository at root.
func FindAll(root string) ([]string, error) {
	return Find(root, append([]string{"cmd/e2e"}, InProcessPackages...)...)
}

// Sessions returns the number of sessions that the case names.
func (c *Case) Sessions() int {
	names := map[string]bool{}
	for _, s := range c.Steps {
		if s.Session != "" {
			names[s.Session] = true
		}
	}

	return len(names)
}

// InProcess reports whether the case can run on an in-process server: no session waits for another
// one, and the server is never stopped.
func (c *Case) InProcess() bool {
	return !c.NeedsDisk() && !slices.ContainsFunc(c.Steps, func(s *Step) bool { return s.Kind == Send })
}
