package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// releaseTime returns SOURCE_DATE_EPOCH, or else the time of the last commit, or else the newest date in the changelog.
// It never uses the clock or a file's modification time, so that the packages are reproducible.
func releaseTime() (time.Time, error) {
	if epoch := os.Getenv("SOURCE_DATE_EPOCH"); epoch != "" {
		when, err := parseEpoch(epoch)
		if err != nil {
			return time.Time{}, fmt.Errorf("SOURCE_DATE_EPOCH: %w", err)
		}
		return when, nil
	}

	// Without --git-dir, a source archive that was unpacked inside another repository would get that repository's time.
	out, err := exec.Command("git", "--git-dir=.git", "log", "-1", "--no-show-signature", "--format=%ct").Output()
	if err == nil {
		return parseEpoch(strings.TrimSpace(string(out)))
	}

	fmt.Fprintln(os.Stderr, "packaging: the last commit is unknown, so all files get the newest date in CHANGELOG.md; "+
		"set SOURCE_DATE_EPOCH to choose another")
	return changelogDate()
}

func parseEpoch(text string) (time.Time, error) {
	seconds, err := strconv.ParseInt(text, 10, 64)
	return time.Unix(seconds, 0).UTC(), err
}

// releaseRow matches a row of the changelog's table of releases, and captures its date.
var releaseRow = regexp.MustCompile(`(?m)^\| [^|]+ \| (\d{4}-\d\d-\d\d) \|`)

// changelogDate returns the date of the newest release, which is the first in the changelog's table.
func changelogDate() (time.Time, error) {
	text, err := os.ReadFile("CHANGELOG.md")
	if err != nil {
		return time.Time{}, err
	}

	row := releaseRow.FindSubmatch(text)
	if row == nil {
		return time.Time{}, errors.New("cannot find a release date in CHANGELOG.md; set SOURCE_DATE_EPOCH")
	}

	return time.Parse(time.DateOnly, string(row[1]))
}
