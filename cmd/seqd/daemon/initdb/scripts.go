package initdb

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// unsupportedSuffixes identifies the files that the postgres image runs, but seqd cannot run.
var unsupportedSuffixes = []string{".sh", ".sql.xz", ".sql.zst"}

// findScripts returns the scripts that the given files and directories contain, in the order in which they run.
func findScripts(paths []string, logger *slog.Logger) (scripts []string, err error) {
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return nil, fmt.Errorf("--init: %w", err)
		}

		files := []string{path}
		nested := ""
		if info.IsDir() {
			if files, err = visibleFiles(path); err != nil {
				return nil, fmt.Errorf("--init: %w", err)
			}
			nested = nestedScript(files)
		}

		if nested != "" {
			logger.Warn("ignoring the initialization scripts in subdirectories", "directory", path, "example", nested,
				"hint", "run such migrations with their own tool, or pass each script that you need with its own --init")
		}

		for _, file := range files {
			ends := func(suffix string) bool { return strings.HasSuffix(file, suffix) }
			switch {
			case slices.ContainsFunc(unsupportedSuffixes, ends):
				return nil, fmt.Errorf("%s: this type of initialization script is not supported; put its statements in a .sql or .sql.gz file", file)
			case !info.IsDir(), hasScriptName(file):
				scripts = append(scripts, file)
			case nested == "":
				logger.Warn("ignoring file that is not an initialization script",
					"file", file, "hint", "the name of a script must end in .sql or .sql.gz")
			}
		}
	}

	return scripts, nil
}

// visibleFiles returns the paths of a directory's entries, sorted by name. It omits names that start with a dot,
// such as the links that Kubernetes creates in a ConfigMap volume.
func visibleFiles(dir string) (files []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") {
			files = append(files, filepath.Join(dir, e.Name()))
		}
	}

	return files, err
}

// hasScriptName reports whether a file in a directory is a script.
func hasScriptName(file string) bool {
	return strings.HasSuffix(file, ".sql") || strings.HasSuffix(file, ".sql.gz")
}

// maxSearched is the number of directory entries after which nestedScript gives up. It also ends a loop of links.
const maxSearched = 10_000

// nestedScript returns one script from the subdirectories among the entries of a directory. It returns "" if they have
// none, or if an entry is a script itself.
func nestedScript(entries []string) string {
	if slices.ContainsFunc(entries, hasScriptName) {
		return ""
	}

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
