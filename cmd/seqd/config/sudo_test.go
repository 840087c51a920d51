package config

import (
	"os"
	"strings"
	"testing"
)

func TestResumeCommandRepeatsSudo(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("ids.yaml", nil, 0o600); err != nil {
		t.Fatal(err)
	}

	for started, want := range map[string]bool{"": false, "/bin/bash": false, os.Args[0] + " advance ids.yaml": true} {
		t.Setenv("SUDO_COMMAND", started)
		got := (&Advance{File: "ids.yaml"}).ResumeCommand()
		if strings.HasPrefix(got, "sudo ") != want || !strings.HasSuffix(got, "seqd advance ids.yaml --resume") {
			t.Errorf("SUDO_COMMAND=%s: got %q, want sudo: %t", started, got, want)
		}
	}
}
