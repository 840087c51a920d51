package config

import (
	"os"
	"strings"
)

// IsReusableFile reports whether another process would read the same contents at a path, so that a printed command can
// name it. That excludes a pipe, and a descriptor of this process.
func IsReusableFile(path string) bool {
	info, err := os.Stat(path)
	isDescriptor := path == "/dev/stdin" || strings.HasPrefix(path, "/dev/fd/") || strings.HasPrefix(path, "/proc/")
	return err == nil && info.Mode().IsRegular() && !isDescriptor
}
