package config

import (
	"os"
	"os/user"
	"path/filepath"
	"strings"
)

// emptyKey is a directory name that release 0.1.0 used by accident. It became the data directory if the
// configuration file had the key "data-dir" without a value.
const emptyKey = "<nil>"

// expandDataDir returns the path of the data directory. It expands ~ and removes quotes, because no shell has
// processed a value from a configuration file or an environment variable.
//
// Release 0.1.0 did neither, so it may have created a directory whose name contains the ~ or the quotes. If that
// directory exists, it is used. Starting with a new, empty directory would lose the sequences and lead to duplicate
// values.
func expandDataDir(written string) string {
	path := expandHome(unquote(written))
	if path != written && isDir(written) {
		return written
	}
	return path
}

// expandUnlessExists expands a leading ~ like expandHome, unless the unexpanded path exists. Such paths can exist
// because earlier seqd releases did not expand ~ when they created files.
func expandUnlessExists(written string) string {
	if _, err := os.Lstat(written); err == nil {
		return written
	}
	return expandHome(written)
}

// expandHome expands a leading ~ as a shell does: ~ is the current user's home directory, and ~joe is joe's. If the
// user is unknown, the path is returned unchanged.
func expandHome(path string) string {
	rest, ok := strings.CutPrefix(path, "~")
	if !ok {
		return path
	}
	name, rest, _ := strings.Cut(rest, string(filepath.Separator))
	home := ""
	if name == "" {
		home, _ = os.UserHomeDir() // System services often have no HOME.
	}
	if home == "" {
		who, err := user.Current()
		if name != "" {
			who, err = user.Lookup(name)
		}
		if err != nil || who.HomeDir == "" {
			return path
		}
		home = who.HomeDir
	}
	return filepath.Join(home, rest)
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
