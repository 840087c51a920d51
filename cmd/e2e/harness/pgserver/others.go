package pgserver

import (
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Others returns the program directories of the installed PostgreSQL versions other than 15, keyed by version. It finds
// Debian's packages, and the conda-forge packages that the Install command puts under the root of the repository (or
// under /var/cache, if run as root).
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

// Install is the command that installs two PostgreSQL versions other than 15.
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
