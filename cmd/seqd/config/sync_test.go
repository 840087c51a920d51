package config

import (
	"io"
	"slices"
	"strings"
	"testing"
)

func parseSync(flags ...string) (*CLI, error) {
	cli, _, err := Parse(append([]string{"sync", "--from", "a", "--to", "b"}, flags...),
		io.Discard, io.Discard, func(int) {})
	return cli, err
}

func TestPatternsKeepTheirQuotes(t *testing.T) {
	cli, err := parseSync("--only", `"Sales"."Orders"`, "--only", `"a,b", c*`)
	if want := []string{`"Sales"."Orders"`, `"a,b"`, "c*"}; err != nil || !slices.Equal(cli.Sync.Only, want) {
		t.Errorf("got %v and error %v, want %q", cli, err, want)
	}
}

func TestInvalidSyncFlags(t *testing.T) {
	for _, flags := range [][]string{
		{"--only", ""}, {"--map", "orders"}, {"--dry-run", "--check"}, {"--wait=-1s"}, {"--margin=-1"},
	} {
		name, _, _ := strings.Cut(flags[0], "=")
		if _, err := parseSync(flags...); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%q: got error %v, want one that names the flag", flags, err)
		}
	}
}
