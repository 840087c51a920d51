package main

import (
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
)

// TestManualNamesEveryWheel checks the requirements for other platforms, which pip ignores on this one.
func TestManualNamesEveryWheel(t *testing.T) {
	requirements := manual.Code(t, "docs/install.md", "With pip")[0]

	t.Chdir("../..")
	t.Setenv("SOURCE_DATE_EPOCH", "0")
	r, err := readRelease()
	must.OK(t, err)

	for _, platform := range splitList(allPlatforms) {
		if name := r.wheel(platform).FileName(); !strings.Contains(requirements, "/"+name+" ; ") {
			t.Errorf("docs/install.md does not name %s", name)
		}
	}
}
