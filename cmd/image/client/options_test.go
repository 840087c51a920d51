package client

import (
	"fmt"
	"strings"
	"testing"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/cmd/seqd/sqlscript"
)

func TestPsqlOptions(t *testing.T) {
	for args, want := range map[string]string{
		"-Atc a -Uu --host=::1 --port 7 -d d -f b": "u@::1:7/d [{99 a} {102 b}]",
		"-h ::1 -p7 d u":                                "u@::1:7/d [{102 -}]",
		"-h ::1 -d d u --command --":                    "u@::1:5432/d [{99 --}]",
		"-U other -p 7 postgresql://u@127.0.0.1/d -c a": "u@127.0.0.1:7/d [{99 a}]",
		"-h ::1":     "app@::1:5432/app [{102 -}]",
		"-Al":        "the option -l is not supported in the seqd image",
		"-c":         "the option -c requires a value",
		"d u x":      `too many command-line arguments (first is "x")`,
		"-v name=me": "the psql variable name is not supported; write its value into the script",
	} {
		for _, name := range []string{"PGHOST", "PGUSER", "PGDATABASE", "PGSERVICE"} {
			t.Setenv(name, "")
		}

		t.Setenv("PGPORT", "5432")
		t.Setenv("POSTGRES_USER", "app")

		got, err := describeOptions(strings.Fields(args))
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", args, got, want)
		}
	}
}

func describeOptions(args []string) (string, error) {
	options, err := parseOptions(args, psqlOptions)
	if err != nil {
		return "", err
	}

	actions, err := configure(&sqlscript.Session{}, &printer{}, options)
	if err != nil {
		return "", err
	}

	c, err := connectionConfig(options)
	if err != nil {
		return "", err
	}

	return fmt.Sprintf("%s@%s:%d/%s %v", c.User, c.Hosts[0].Address, c.Hosts[0].Port, c.Database, actions), nil
}
