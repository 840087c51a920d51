package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"seqd/engine"
	"seqd/raftfsm/node"
	"seqd/raftfsm/skip"
)

// TestCommandToCopy checks that the start command printed by seqd restore quotes the data directory correctly for a
// shell.
func TestCommandToCopy(t *testing.T) {
	t.Chdir(t.TempDir())
	skipped := skip.Plan{}.Apply(engine.NewStore(), 1)
	for _, dir := range []string{t.TempDir(), "./seqd-data", "~/data", "srv/a b", "it's", "$HOME", "Zähler"} {
		var out strings.Builder
		if err := printFounded(&out, node.Founded{DataDir: dir, Skipped: skipped}); err != nil {
			t.Fatal(err)
		}
		_, command, _ := strings.Cut(out.String(), "--data-dir ")
		command, _, _ = strings.Cut(command, " (and")
		got, err := exec.Command("sh", "-c", "printf %s "+command).Output()
		if err != nil || string(got) != dir {
			t.Errorf("%s: a shell makes %q of %s, %v", dir, got, command, err)
		}
	}
}

func TestBackupReplacesOnlyBackups(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct {
		name, content string
		want          bool
	}{
		{"backup", "seqdback\x01 and so on", true},
		{"empty", "", true},
		{"letter", "Dear Joe, …", false},
		{"short", "seqd", false},
	} {
		path := filepath.Join(dir, c.name)
		if err := os.WriteFile(path, []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := replaceable(path); (err == nil) != c.want {
			t.Errorf("%s: %v", c.name, err)
		}
	}
	for path, want := range map[string]bool{filepath.Join(dir, "new"): true, stdio: true, dir: false, os.DevNull: false} {
		if err := replaceable(path); (err == nil) != want {
			t.Errorf("%s: %v", path, err)
		}
	}
}
