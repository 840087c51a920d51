package initdb

import (
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

// usedPaths has the absolute paths of the files that have run, and of the directories above them.
type usedPaths map[string]bool

func (u usedPaths) add(file string) {
	for path, _ := filepath.Abs(file); !u[path]; path = filepath.Dir(path) {
		u[path] = true
	}
}

func (u usedPaths) has(path string) bool {
	abs, _ := filepath.Abs(path) // Without a working directory, no relative path has run.
	return u[abs]
}

// documentation matches the names of files that cannot be meant as scripts.
var documentation = regexp.MustCompile(`(?i)^(readme|license)(\.txt)?$|\.(md|rst|adoc)$`)

// logIgnored logs the entries of a directory that are not scripts, unless a script has included them. It logs a warning
// for those that could be meant to run.
func logIgnored(entries []string, used usedPaths, logger *slog.Logger) {
	entries = slices.DeleteFunc(slices.Clone(entries), used.has)
	if nested := nestedScript(entries); nested != "" {
		logger.Warn("ignoring the initialization scripts in subdirectories",
			"directory", filepath.Dir(entries[0]), "example", nested,
			"hint", "run such migrations with their own tool, or pass each script that you need with its own --init")
	}

	for _, file := range entries {
		if info, err := os.Stat(file); err == nil && info.IsDir() {
			continue
		}

		log := logger.Warn
		if documentation.MatchString(filepath.Base(file)) {
			log = logger.Info
		}
		log("ignoring file that is not an initialization script",
			"file", file, "hint", "the name of a script must end in .sql or .sql.gz")
	}
}

// maxSearched is the number of directory entries after which nestedScript gives up. It also ends a loop of links.
const maxSearched = 10_000

// nestedScript returns one script from the subdirectories among the entries of a directory, or "" if they have none.
func nestedScript(entries []string) string {
	queue := slices.Clone(entries)
	for next := 0; next < len(queue) && len(queue) < len(entries)+maxSearched; next++ {
		files, _ := visibleFiles(queue[next]) // The entry may be a file, or unreadable.
		if i := slices.IndexFunc(files, hasScriptName); i >= 0 {
			return files[i]
		}
		queue = append(queue, files...)
	}

	return ""
}
