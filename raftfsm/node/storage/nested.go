package storage

import (
	"os"
	"path/filepath"
	"strings"
)

// NestedWith returns an existing data directory that contains path, or that was put directly below it while path was
// half initialized. Either suggests that path is a mistake, and that a new cluster there would repeat values.
//
// The result is "" if there is none, or if path already holds data. Inaccessible directories are ignored.
func NestedWith(path string) string {
	if _, err := os.Stat(filepath.Join(path, identityFile)); err == nil {
		return ""
	}

	if !filepath.IsAbs(path) {
		wd, err := os.Getwd()
		if err != nil {
			return ""
		}
		path = filepath.Join(resolve(wd), path)
	}

	path = filepath.Clean(path)
	for _, dir := range []string{path, resolve(path)} {
		for dir != filepath.Dir(dir) && !isScratch(dir) {
			dir = filepath.Dir(dir)
			if holdsData(dir) {
				return dir
			}
		}
	}

	if _, err := os.Stat(filepath.Join(path, initFile)); err != nil {
		return "" // Dir.inspect rejects the directory if it has a subdirectory.
	}

	return dataBelow(path)
}

// dataBelow returns a direct subdirectory of path that is a data directory, other than those of a recovery, or "".
func dataBelow(path string) string {
	entries, _ := os.ReadDir(path) // Opening the directory reports the error.
	for _, e := range entries {
		dir := filepath.Join(path, e.Name())
		if e.Name() != recoveredDir && !strings.HasPrefix(e.Name(), beforeRecovery("")) && holdsData(dir) {
			return dir
		}
	}

	return ""
}

// holdsData reports whether dir is a data directory. It requires two files, because other programs use each name too.
// They may be damaged or belong to another user, but a blank cluster does not count.
func holdsData(dir string) bool {
	_, noIdentity := os.Stat(filepath.Join(dir, identityFile))
	_, noLog := os.Stat(filepath.Join(dir, logFile))
	return noIdentity == nil && noLog == nil && HoldsCluster(dir)
}

// isScratch reports whether dir holds the temporary clusters of seqd bench or seqd trial. A data directory may be the
// only writable place for them, or be on the disk that is to be measured.
func isScratch(dir string) bool {
	name := filepath.Base(dir)
	return strings.HasPrefix(name, "seqd-bench-") || strings.HasPrefix(name, "seqd-trial-")
}

// resolve follows the symbolic links in the part of an absolute path that exists.
func resolve(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(resolve(parent), filepath.Base(path))
	}

	return path
}
