package initdb

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"seqd/cmd/seqd/sqlscript"
)

// imageDir is the container image's directory of scripts. The postgres image runs them in alphabetical order too, so
// no other order can be intended there.
const imageDir = "/docker-entrypoint-initdb.d"

// versionedName matches the name of a Flyway migration. The submatch is its version.
var versionedName = regexp.MustCompile(`^V(\d+(?:[._]\d+)*)__`)

// checkOrder returns an error if the scripts of a directory have versions, and are not in the order of those.
func checkOrder(dir string, scripts []string) error {
	if abs, _ := filepath.Abs(dir); abs == imageDir {
		return nil
	}

	var previous string
	var highest []string
	for _, script := range scripts {
		m := versionedName.FindStringSubmatch(filepath.Base(script))
		if m == nil {
			continue
		}

		version := parseVersion(m[1])
		if slices.CompareFunc(version, highest, compareNumbers) < 0 {
			//lint:ignore ST1005 The hint consists of sentences.
			return fmt.Errorf("%s: %s would run before %s, because scripts run in alphabetical order"+
				"\nHINT: %s Or pass each file with its own --init. Or give all versions the same length, as in V02.0__ and V10.1__.",
				dir, filepath.Base(previous), filepath.Base(script), sqlscript.UseMigrationTool)
		}

		previous = script
		highest = version
	}

	return nil
}

// parseVersion returns the parts of a version. It omits the zeros that do not affect its value, so zero itself is "".
func parseVersion(text string) []string {
	parts := strings.Split(strings.ReplaceAll(text, "_", "."), ".")
	for i := range parts {
		parts[i] = strings.TrimLeft(parts[i], "0")
	}

	for len(parts) > 0 && parts[len(parts)-1] == "" {
		parts = parts[:len(parts)-1]
	}

	return parts
}

// compareNumbers compares decimal numbers of any length that have no leading zeros.
func compareNumbers(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }
