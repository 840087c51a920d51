package compat

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/clientenv"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

// TestLaterVersion runs Django and the dump programs against a server that reports PostgreSQL 17.
func TestLaterVersion(t *testing.T) {
	testskip.Slow(t, testskip.NeedsProgram)

	python := clientenv.Python(t)
	old := pgserver.Require(t)
	recent := pgserver.Require18(t)
	s := seqdserver.ForTest(t, seqdserver.Options{Args: []string{
		"--cluster-listen", "off", "--set", "seqd.postgresql_version=17",
	}})
	expect := func(want string, succeeds bool, env []string, line ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), line[0], line[1:]...)
		cmd.Env = append(environment(t.TempDir(), env...), "PGHOST=127.0.0.1",
			fmt.Sprint("PGPORT=", s.Port()), "PGUSER=postgres")
		if out, err := cmd.CombinedOutput(); (err == nil) != succeeds || !strings.Contains(string(out), want) {
			t.Errorf("%v %v: %v; want %q in:\n%s", env, line, err, want, out)
		}
	}

	for _, binding := range []string{"off", "on"} {
		expect("passed on 170000", true, nil, append(script(python, "django_later_version.py")(t), binding)...)
	}

	for _, program := range []string{"pg_dump", "pg_dumpall"} {
		for _, bin := range []string{old, recent} {
			expect("DEFAULT jsonb_build_object(", true, nil, filepath.Join(bin, program))
		}
		renamed := filepath.Join(recent, program)
		expect("-c seqd.postgresql_version=15", false, []string{"PGAPPNAME=backup"}, renamed)
		expect("name text NOT NULL", true,
			[]string{"PGAPPNAME=backup", "PGOPTIONS=-c seqd.postgresql_version=15"}, renamed)
	}

	expect("cannot dump", false, []string{"PGAPPNAME=backup"}, filepath.Join(recent, "pg_dumpall"), "--roles-only")
	expect("item_on_pkey", true, nil, filepath.Join(recent, "psql"), "-v", "ON_ERROR_STOP=1",
		"-c", `\l`, "-c", `\d item_on`)
}
