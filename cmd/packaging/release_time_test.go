package main

import (
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
)

func TestReleaseTimeInSourceArchive(t *testing.T) {
	const changelog = `## 3.0.0

## Releases

| Release | Date | Commit |
|---|---|---|
| 2.0.0 | 2020-02-03 | b |
| 1.0.0 | 2019-01-01 | a |
`

	t.Chdir(t.TempDir())
	must.OK(t, os.WriteFile("CHANGELOG.md", []byte(changelog), 0o644))

	for epoch, want := range map[string]string{"": "2020-02-03T00:00:00Z", "61": "1970-01-01T00:01:01Z"} {
		t.Setenv("SOURCE_DATE_EPOCH", epoch)

		when, err := releaseTime()
		must.OK(t, err)
		if got := when.Format(time.RFC3339); got != want {
			t.Errorf("with SOURCE_DATE_EPOCH=%s, the time is %s, want %s", epoch, got, want)
		}
	}
}

// TestChangelogDate reads the real changelog, so that a new layout cannot make the packages take an older date.
func TestChangelogDate(t *testing.T) {
	t.Chdir("../..")

	when, err := changelogDate()
	must.OK(t, err)
	text, err := os.ReadFile("CHANGELOG.md")
	must.OK(t, err)

	newest := slices.Max(regexp.MustCompile(`\d{4}-\d\d-\d\d`).FindAllString(string(text), -1))
	if got := when.Format(time.DateOnly); got != newest {
		t.Errorf("the date is %s, but the newest one in CHANGELOG.md is %s", got, newest)
	}
}

// TestReleaseWithoutGit reads the real source tree on a machine that lacks Git.
func TestReleaseWithoutGit(t *testing.T) {
	t.Chdir("../..")
	t.Setenv("PATH", t.TempDir())
	t.Setenv("SOURCE_DATE_EPOCH", "")

	_, err := readRelease()
	must.OK(t, err)
}
