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
	// loose means that the name of the down file could mean something else, as in 3_mark_servers_down.sql.
	loose bool
}

var nameStyles = []nameStyle{
	// golang-migrate and sqlx
	{up: sqlName(`(\d+)_.*\.(?i:up)`), down: sqlName(`(\d+)_.*\.(?i:down)`)},
	// yoyo, and tools like the former
	{up: sqlName(`(.*?)(?i:\.up|\.do)?`), down: sqlName(`(.*)\.(?i:down|rollback|undo)`)},
	// Diesel and Prisma
	{up: sqlName(`()(?:up|migration)`), down: sqlName(`()down`)},
	{up: postgratorUp, down: sqlName(`(\d+)\.undo(?:\..*)?`)},
	{up: flywayUp, down: sqlName(`U(\d[\d._]*?)__.*`)},
	// db-migrate, and scripts that are run by hand
	{up: sqlName(`(.*\d.*?)(?i:[-_]up)?`), down: sqlName(`(.*\d.*)[-_](?i:down|rollback|undo)`), loose: true},
}

var (
	postgratorUp = sqlName(`(\d+)\.do(?:\..*)?`)
	flywayUp     = sqlName(`V(\d[\d._]*?)__.*`)
	// markedUp matches the names that say that the file is an up half.
	markedUp  = sqlName(`(?:.*\.(?i:up|do)|.*\d.*[-_](?i:up))`)
	anyScript = sqlName(`[^.].*`)
)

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
	if migrationsOf(path, down) == nil || postgratorUp.MatchString(filepath.Base(path)) {
		return false
	}
	return hasStrictDownName(path) || isLooseDownFile(path)
}

func hasStrictDownName(path string) bool {
	return slices.ContainsFunc(migrationsOf(path, down), func(m migration) bool { return !nameStyles[m.style].loose })
}

// isLooseDownFile decides about a name that only a loose style takes for a down file. It is one if the directory
// separates up files from down files, or has nothing but such names.
func isLooseDownFile(path string) bool {
	dir := filepath.Dir(path)
	entries, _ := os.ReadDir(dir) // An unreadable directory gives no evidence.
	var scripts []string
	for _, e := range entries {
		if anyScript.MatchString(e.Name()) {
			scripts = append(scripts, filepath.Join(dir, e.Name()))
		}
	}

	isPaired := PairedWith(scripts)
	if isPaired(path) {
		return true
	}

	isUp := flywayUp.MatchString(filepath.Base(path)) || slices.ContainsFunc(scripts, PairedWith([]string{path}))
	if isUp || scripts == nil {
		return false
	}

	showsScheme := func(file string) bool {
		return isPaired(file) || hasStrictDownName(file) || markedUp.MatchString(filepath.Base(file))
	}
	hasOtherName := func(file string) bool { return migrationsOf(file, down) == nil }

	return slices.ContainsFunc(scripts, showsScheme) || !slices.ContainsFunc(scripts, hasOtherName)
}
