package repocheck

import (
	"regexp"
	"testing"
)

// TestChangelogDescribesThisVersion checks that the changelog has a section for the version that the binary and the
// packages report, before that of any other version.
func TestChangelogDescribesThisVersion(t *testing.T) {
	first := func(file, pattern string) string {
		m := regexp.MustCompile(pattern).FindStringSubmatch(read(t, file))
		if m == nil {
			t.Fatalf("%s has no line that matches %s", file, pattern)
		}
		return m[1]
	}

	reported := first("cmd/seqd/main.go", `(?m)^const version = "(.+)"`)
	described := first("CHANGELOG.md", `(?m)^## (\d\S*)`)
	if reported != described {
		t.Errorf("cmd/seqd/main.go has the version %s, but CHANGELOG.md describes %s", reported, described)
	}
}
