package main

import (
	"runtime/debug"
	"testing"
)

func TestVersionLine(t *testing.T) {
	defer func(linked string) { commit = linked }(commit)
	commit = "cb233cb"
	if got, want := fullVersion(), version+" (commit cb233cb)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestStampedCommit(t *testing.T) {
	revision := debug.BuildSetting{Key: "vcs.revision", Value: "0123456789abcdef0123456789abcdef01234567"}
	for want, settings := range map[string][]debug.BuildSetting{
		"":              {{Key: "GOOS", Value: "linux"}},
		"0123456":       {revision, {Key: "vcs.modified", Value: "false"}},
		"0123456-dirty": {revision, {Key: "vcs.modified", Value: "true"}},
	} {
		if got := stampedCommit(settings); got != want {
			t.Errorf("%v: got %q, want %q", settings, got, want)
		}
	}
}
