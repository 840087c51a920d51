package main

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strings"
)

// commit is the abbreviated Git commit of this build, with the suffix "-dirty" if tracked files were modified. The
// commands "make build" and "make packages" set it with a linker flag.
var commit string

// fullVersion returns the version that "seqd version" and SHOW seqd.version print. It includes the Git commit,
// because many builds share one version number and only the commit identifies a release.
func fullVersion() string {
	var settings []debug.BuildSetting
	if info, ok := debug.ReadBuildInfo(); ok {
		settings = info.Settings
	}
	return fmt.Sprintf("%s (commit %s)", version, cmp.Or(commit, stampedCommit(settings), "unknown"))
}

// buildID returns a string that two programs share only if they were built from the same source. If the commit does not
// identify the source, it adds a hash of the start of the executable, which contains Go's build ID.
func buildID() string {
	name := fullVersion()
	if !strings.HasSuffix(name, "unknown)") && !strings.HasSuffix(name, "-dirty)") {
		return name
	}

	start, err := executableStart()
	if err != nil {
		return name + " " + rand.Text()
	}

	return fmt.Sprintf("%s %.8x", name, sha256.Sum256(start))
}

// executableStart returns the first 32 KiB of this program.
func executableStart() ([]byte, error) {
	path, _ := os.Executable() // After an error, Open fails too.
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	start := make([]byte, 32<<10)
	_, err = io.ReadFull(f, start)
	return start, err
}

// stampedCommit returns the abbreviated Git commit that a plain "go build" records in the binary, with the suffix
// "-dirty" if files were modified. It returns "" if the build recorded no commit.
func stampedCommit(settings []debug.BuildSetting) string {
	const abbreviated = 7
	var revision, suffix string
	for _, s := range settings {
		switch {
		case s.Key == "vcs.revision":
			revision = s.Value[:min(abbreviated, len(s.Value))]
		case s.Key == "vcs.modified" && s.Value == "true":
			suffix = "-dirty"
		}
	}

	return revision + suffix
}
