package initdb

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"seqd/cmd/seqd/sqlscript"
)

// unsupportedSuffixes identifies the files that the postgres image runs, but seqd cannot run.
var unsupportedSuffixes = []string{".sh", ".sql.xz", ".sql.zst"}

// findScripts returns the scripts that the given files and directories contain, in the order in which they run. It also
// returns the other entries of each directory.
func findScripts(paths []string, logger *slog.Logger) (scripts []string, others [][]string, err error) {
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return nil, nil, fmt.Errorf("--init: %w", err)
		}

		files := []string{path}
		if info.IsDir() {
			if files, err = visibleFiles(path); err != nil {
				return nil, nil, fmt.Errorf("--init: %w", err)
			}
		}

		var found, rest []string
		for _, file := range files {
			ends := func(suffix string) bool { return strings.HasSuffix(file, suffix) }
			switch {
			case slices.ContainsFunc(unsupportedSuffixes, ends):
				return nil, nil, fmt.Errorf("%s: this type of initialization script is not supported; put its statements in a .sql or .sql.gz file", file)
			case !info.IsDir(), hasScriptName(file):
				found = append(found, file)
			default:
				rest = append(rest, file)
			}
		}

		if err := checkOrder(path, found); err != nil {
			return nil, nil, err
		}

		scripts = append(scripts, found...)
		others = append(others, rest)
	}

	return withoutDownFiles(scripts, logger), others, nil
}

// withoutDownFiles removes the down files of the migrations whose up files are among the scripts. Any other down file
// fails when it runs.
func withoutDownFiles(scripts []string, logger *slog.Logger) []string {
	isPaired := sqlscript.PairedWith(scripts)
	return slices.DeleteFunc(scripts, func(file string) bool {
		if !isPaired(file) {
			return false
		}
		logger.Info("skipping the down file of a migration", "file", file)
		return true
	})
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
