package main

import (
	"slices"
	"strings"
	"testing"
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
