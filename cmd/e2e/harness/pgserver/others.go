package pgserver

import (
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Others returns the folders of the programs of other PostgreSQLs than 15 on this machine, by version: those
// of Debian's packages, and those of conda-forge, which Install puts below the repository's root, or for the
// user root in /var/cache.
func Others(root string) map[string]string {
	found := map[string]string{}
	for _, pattern := range []string{
		"/usr/lib/postgresql/*/bin",
		"/var/cache/seqd-tests/postgres/*/bin",
		filepath.Join(root, ".cache", "postgres", "*", "bin"),
	} {
		dirs, _ := filepath.Glob(pattern)
		for _, dir := range dirs {
			dir, err := filepath.Abs(dir)
			if err != nil {
				continue
			}
			version, err := anyVersionIn(dir)
			if err == nil && !strings.HasPrefix(version, strconv.Itoa(Major)+".") {
				found[version] = dir
			}
		}
	}
	return found
}

// Install is how to get other PostgreSQLs than 15, here two of them.
const Install = "make other-postgres"

// Err18NotFound reports that PostgreSQL 18 is not installed.
var Err18NotFound = errors.New("PostgreSQL 18 was not found (to install it, run: " + Install + ")")

// Find18 returns the directory of PostgreSQL 18's programs. root is the root of the repository.
func Find18(root string) (string, error) {
	others := Others(root)
	for _, version := range slices.Sorted(maps.Keys(others)) {
		if strings.HasPrefix(version, "18.") {
			return others[version], nil
		}
	}
	return "", Err18NotFound
}
