package config

import (
	"strings"
	"testing"
)

func TestEphemeralServerHidesDataDir(t *testing.T) {
	for _, c := range []struct {
		variable, flags string
		want            bool
	}{
		{"true", "", true},
		{"true", "--listen 127.0.0.1:5444", true},
		{"true", "--ephemeral", false},
		{"true", "--listen 127.0.0.1:5444 --data-dir data", true},
		{"", "--ephemeral", false},
		{"", "--ephemeral --data-dir data", true},
		{"", "--data-dir data", false},
	} {
		t.Setenv("SEQD_EPHEMERAL", c.variable)
		cli, _, err := parse(t, strings.Fields(c.flags)...)
		if err != nil {
			t.Fatal(err)
		}
		if got := cli.Serve.HidesDataDir; got != c.want {
			t.Errorf("SEQD_EPHEMERAL=%s seqd %s: got %t, want %t", c.variable, c.flags, got, c.want)
		}
	}
}
