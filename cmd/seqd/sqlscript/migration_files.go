package sqlscript

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

// nameStyle describes how a tool names the two files of a migration. They belong together if they are in the same
// directory, and the first submatches are equal.
type nameStyle struct {
	up, down *regexp.Regexp
	// loose means that the name of the down file could mean something else, so it counts only beside the up file.
	loose bool
}

var nameStyles = []nameStyle{
	{up: sqlName(`(\d+)_.*\.(?i:up)`), down: sqlName(`(\d+)_.*\.(?i:down)`)},        // golang-migrate and sqlx
	{up: sqlName(`(.*?)(?i:\.up)?`), down: sqlName(`(.*)\.(?i:down|rollback)`)},     // yoyo, and tools like the former
	{up: sqlName(`()(?:up|migration)`), down: sqlName(`()down`)},                    // Diesel and Prisma
	{up: sqlName(`(\d+)\.do(?:\..*)?`), down: sqlName(`(\d+)\.undo(?:\..*)?`)},      // Postgrator
	{up: sqlName(`V(\d[\d._]*?)__.*`), down: sqlName(`U(\d[\d._]*?)__.*`)},          // Flyway
	{up: sqlName(`(.*\d.*)[-_]up`), down: sqlName(`(.*\d.*)[-_]down`), loose: true}, // db-migrate
}

func sqlName(stem string) *regexp.Regexp { return regexp.MustCompile(`^` + stem + `\.sql(?:\.gz)?$`) }

// migration identifies the two files of a migration.
type migration struct {
	style    int // An index of nameStyles.
	dir, key string
}

// migrationsOf returns the migrations of which a file may be the given half.
func migrationsOf(path string, h half) (found []migration) {
	for i, style := range nameStyles {
		name := style.up
		if h == down {
			name = style.down
		}
		if m := name.FindStringSubmatch(filepath.Base(path)); m != nil {
			found = append(found, migration{i, filepath.Dir(path), m[1]})
		}
	}

	return found
}

// PairedWith returns a function that reports whether a path is the down file of a migration whose up file is among the
// given ones.
func PairedWith(files []string) func(path string) bool {
	hasUp := map[migration]bool{}
	for _, file := range files {
		for _, m := range migrationsOf(file, up) {
			hasUp[m] = true
		}
	}

	return func(path string) bool {
		return slices.ContainsFunc(migrationsOf(path, down), func(m migration) bool { return hasUp[m] })
	}
}

// isDownFile reports whether the name of a script marks it as the down half of a migration.
func isDownFile(path string) bool {
	found := migrationsOf(path, down)
	if found == nil {
		return false
	}
	if slices.ContainsFunc(found, func(m migration) bool { return !nameStyles[m.style].loose }) {
		return true
	}

	dir := filepath.Dir(path)
	entries, _ := os.ReadDir(dir) // An unreadable directory shows no up file.
	var siblings []string
	for _, e := range entries {
		siblings = append(siblings, filepath.Join(dir, e.Name()))
	}

	return PairedWith(siblings)(path)
}
