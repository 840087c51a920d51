package pgserver

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAsRelease(t *testing.T) {
	for _, c := range []struct{ text, from, to, want string }{
		{"15.20 (Debian 15.20-0+deb12u1)", "15.20", "15.18", "15.18 (Debian 15.18-0+deb12u1)"},
		{"150020 (15, 20) major=15, minor=0, micro=20", "15.20", "15.18",
			"150018 (15, 18) major=15, minor=0, micro=18"},
		{"150020", "15.20", "15.3", "150003"},
		{"150009 15.9", "15.9", "15.18", "150018 15.18"},
		{"15.20.0000)", "15.20", "15.18", "15.18.0000)"},
		{"115.20 15.201 15, 21 20", "15.20", "15.18", "115.20 15.201 15, 21 20"},
		{"a|{pg_attver=21005352}|{n_distinct=5}", "15.20", "15.20", "a||{n_distinct=5}"},
		{"{pg_database_owner=UC/pg_database_owner}", "15.20", "15.20", "{pg_database_owner=UC/pg_database_owner}"},
	} {
		if got := AsRelease(c.text, c.from, c.to); got != c.want {
			t.Errorf("%q of %s as of %s is %q, want %q", c.text, c.from, c.to, got, c.want)
		}
	}
}

// failures is a test that only records whether it has failed.
type failures struct {
	testing.TB
	failed bool
}

func (f *failures) Errorf(string, ...any) { f.failed = true }

func TestDifferenceFromRecording(t *testing.T) {
	stderr := os.Stderr
	defer func() { os.Stderr = stderr }()

	for _, c := range []struct {
		build, strict string
		fails         bool
	}{
		{Recorded + " (Debian " + Recorded + "-0+deb12u1)", "", true},
		{Recorded, "", false},
		{"15.0 (Debian 15.0-1)", "", false},
		{"15.100 (Debian 15.100-0+deb12u1)", "", false},
		{"15.0", "1", true},
		{"15.100", "1", true},
	} {
		t.Setenv(Strict, c.strict)
		output, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
		if err != nil {
			t.Fatal(err)
		}

		os.Stderr = output
		f := &failures{TB: t}
		ReportRecording(f, c.build, "the difference")

		printed, err := os.ReadFile(output.Name())
		if err := errors.Join(err, output.Close()); err != nil {
			t.Fatal(err)
		}
		if noted := strings.Contains(string(printed), "the difference"); f.failed != c.fails || noted == c.fails {
			t.Errorf("PostgreSQL %s, %s=%q: failed = %v, printed %q", c.build, Strict, c.strict, f.failed, printed)
		}
	}
}
