package shell

import (
	"strings"
	"testing"
)

func TestFileUtilities(t *testing.T) {
	const setup = "mkdir -p top/data/sub; mkdir -p top/empty; cd top; echo one >a; echo two >b; echo three >data/c; "
	t.Setenv("PATH", t.TempDir())

	for _, c := range []struct{ name, script, output, complaint string }{
		{"rename a directory", "mv data old; echo *; cat old/c", "a b empty old\nthree\n", ""},
		{"replace a file", "mv a b; echo *; cat b", "b data empty\none\n", ""},
		{"directory onto a directory", "mv data empty || echo data/*", "data/c data/sub\n", "file exists"},
		{"file onto a directory", "mv a data || cat a", "one\n", "file exists"},
		{"directory onto a file", "mv data a || cat a", "one\n", "not a directory"},
		{"missing file", "mv missing a || cat a", "one\n", "no such file"},
		{"empty name", `mv "" ../moved || echo ../*`, "../top\n", "no such file"},
		{"several files", "mv a b data || cat a b", "one\ntwo\n", "only this form"},
		{"option", "mv a -f || cat a", "one\n", "only this form"},
		{"existing directory", "mkdir -p data && cat data/c", "three\n", ""},
		{"mkdir without -p", "mkdir new || echo failed", "failed\n", "only this form"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Chdir(t.TempDir())

			var output, errors strings.Builder
			status := Run(t.Context(), []string{"-ec", setup + c.script}, nil, &output, &errors)
			if status != 0 || output.String() != c.output || !strings.Contains(errors.String(), c.complaint) {
				t.Errorf("got %d %q %q, want 0 %q %q", status, &output, &errors, c.output, c.complaint)
			}
		})
	}
}

func TestInstalledFileUtilitiesWin(t *testing.T) {
	t.Chdir(t.TempDir())

	var out strings.Builder
	script := "mkdir a b && mv -f a b && test -d b/a"
	if status := Run(t.Context(), []string{"-c", script}, nil, &out, &out); status != 0 {
		t.Errorf("exit status %d: %s", status, &out)
	}
}
