package testserver

import (
	"os"
	"path/filepath"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

func TestMakefileIncludesDotenv(t *testing.T) {
	const byVariable = "ENV_FILE ?= .env\ninclude $(ENV_FILE)\n"
	for _, c := range []struct {
		environment, makefile, arguments string
		want                             bool
	}{
		{"", "-include $(CURDIR)/.env\n", "", true},
		{"", byVariable, "", true},
		{"F=other", "F := .env # settings\ninclude ${F}\n", "", true},
		{"F=.env", "include $(F)\n", "", true},
		{"MAKEFLAGS=--no-keep-going", byVariable, "", true},

		{"", "F = .env\ninclude rules.mk # not .env\n", "", false},
		{"", byVariable, "ENV_FILE=other", false},
		{"ENV_FILE=other", byVariable, "", false},
		{"", byVariable, "-se", false},
		{"MAKEFLAGS=e", byVariable, "", false},
	} {
		dir := t.TempDir()
		must.OK(t, os.WriteFile(filepath.Join(dir, "Makefile"), []byte(c.makefile), 0o600))

		all := withCommand(sourcesOf(c.environment, "A=postgres://127.0.0.2/live"), "make -C "+dir+" "+c.arguments)
		if got := all.remaining(all.overrides(temporary)) != nil; got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
