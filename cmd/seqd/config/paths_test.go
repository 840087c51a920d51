package config

import (
	"path/filepath"
	"slices"
	"testing"

	"seqd/cmd/e2e/harness/otheruser"
)

// TestExpandHome checks the expansion of ~ in values that have not passed through a shell.
func TestExpandHome(t *testing.T) {
	self := otheruser.Current(t)

	t.Setenv("HOME", "/somewhere")
	for path, want := range map[string]string{
		"~": "/somewhere", "~/a b": "/somewhere/a b", "a/~": "a/~", "/~/a": "/~/a", "": "",
		"~" + self.Username + "/a": filepath.Join(self.HomeDir, "a"), "~no such user/a": "~no such user/a",
	} {
		if got := expandHome(path); got != want {
			t.Errorf("%q is %q, want %q", path, got, want)
		}
	}

	t.Setenv("HOME", "")
	if got, want := expandHome("~/a"), filepath.Join(self.HomeDir, "a"); got != want {
		t.Errorf("without HOME ~/a is %q, want %q", got, want)
	}
}

// TestPathsExpandHome checks that all path flags and arguments expand ~. A shell does not expand it in --dir=~/x.
func TestPathsExpandHome(t *testing.T) {
	t.Setenv("HOME", "/somewhere")
	cli, _, err := parse(t, "serve", "--data-dir=~/d", "--socket-dir=~/s,/run/s", "--hba-file=~/h")
	if err != nil {
		t.Fatal(err)
	}

	s := cli.Serve
	if s.DataDir != "/somewhere/d" || !slices.Equal(s.SocketDir, []string{"/somewhere/s", "/run/s"}) ||
		s.HBAFile != "/somewhere/h" {
		t.Errorf("%q %q %q", s.DataDir, s.SocketDir, s.HBAFile)
	}
	if cli, _, err = parse(t, "cert", "--dir=~/c"); err != nil || cli.Cert.Dir != "/somewhere/c" {
		t.Errorf("%q %v", cli.Cert.Dir, err)
	}

	cli, _, err = parse(t, "restore", "--data-dir=~/d", "~/b")
	if err != nil || cli.Restore.DataDir != "/somewhere/d" || cli.Restore.File != "/somewhere/b" {
		t.Errorf("%+v %v", cli.Restore, err)
	}
}
