package config

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRightsIsAnAliasOfPrintGrants(t *testing.T) {
	file := filepath.Join(t.TempDir(), "seqd.yaml")
	if err := os.WriteFile(file, []byte("rights: file\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	check := func(want string, args ...string) {
		t.Helper()

		for _, command := range [][]string{{"doctor"}, {"feed", "--to", "db"}, {"return", "--to", "db"}} {
			cli, _, err := parse(t, append(command, args...)...)
			if err != nil {
				t.Fatal(err)
			}
			roles := map[string]string{
				"doctor": cli.Doctor.PrintGrants,
				"feed":   cli.Feed.PrintGrants,
				"return": cli.Return.PrintGrants,
			}
			if got := roles[command[0]]; got != want {
				t.Errorf("%s %v: role %q, want %q", command[0], args, got, want)
			}
		}
	}

	var help strings.Builder
	_, _, _ = Parse([]string{"doctor", "--help"}, &help, io.Discard, func(int) {})
	text := strings.ToLower(help.String())
	if !strings.Contains(text, "--print-grants") || strings.Contains(text, "rights") {
		t.Errorf("the help must show only the current name:\n%s", &help)
	}

	check("flag", "--print-grants", "flag")
	check("flag", "--rights", "flag")
	check("file", "--config", file)
	t.Setenv("SEQD_RIGHTS", "old")
	check("old", "--config", file)
	check("flag", "--rights", "flag")
	t.Setenv("SEQD_PRINT_GRANTS", "new")
	check("new")
}
