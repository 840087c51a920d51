package main

import (
	"slices"
	"strings"
	"testing"

	"seqd/cmd/seqd/config"
)

func TestNormalizeArgs(t *testing.T) {
	for _, c := range []struct{ typed, read string }{
		{"help", "--help"},
		{"help help", "--help"},
		{"help backup", "backup --help"},
		{"help cluster join", "cluster join --help"},
		{"--version", "version"},
		{"version", "version"},
		{"", ""},
		{"--data-dir help", "--data-dir help"},
		{"backup help", "backup help"},
		{"bench own --version", "bench own --version"},
	} {
		if got := normalizeArgs(strings.Fields(c.typed)); !slices.Equal(got, strings.Fields(c.read)) {
			t.Errorf("seqd %s is read as %q", c.typed, got)
		}
	}
}

// A command that was added to config.CLI, but not to dispatch, must not start a server or report success.
func TestCommandWithoutCaseFails(t *testing.T) {
	type forgotten struct{}
	for _, command := range []any{&forgotten{}, &config.Cluster{Subcommand: &forgotten{}}} {
		var stderr strings.Builder
		status := dispatch(command, nil, nil, &stderr)
		if status != exitFailed || !strings.Contains(stderr.String(), "*main.forgotten is not implemented") {
			t.Errorf("%T: status %d, message %q", command, status, &stderr)
		}
	}
}
