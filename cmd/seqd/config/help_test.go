package config

import (
	"io"
	"strings"
	"testing"
)

func helpOf(t *testing.T, line string) string {
	t.Helper()

	var out strings.Builder
	status := -1
	_, _, _ = Parse(strings.Fields(line+" --help"), &out, io.Discard, func(code int) { status = code })

	if status != 0 {
		t.Fatalf("seqd %s --help: exit status %d", line, status)
	}

	for text := range strings.Lines(out.String()) {
		if len(text) > helpWidth+1 {
			t.Errorf("seqd %s --help: the line is too wide: %s", line, text)
		}
	}

	return out.String()
}

func TestHelpListsEveryCommandAndFlag(t *testing.T) {
	root, err := Describe()
	if err != nil {
		t.Fatal(err)
	}

	overview := helpOf(t, "")
	if n := strings.Count(overview, "\n"); n > 48 {
		t.Errorf("the overview has %d lines:\n%s", n, overview)
	}

	for commands := root.Commands; len(commands) > 0; commands = commands[1:] {
		c := commands[0]
		commands = append(commands, c.Commands...)
		if len(c.Commands) == 0 && !strings.Contains(overview, "\n  "+c.Name+"  ") {
			t.Errorf("the overview lacks %s", c.Name)
		}

		text := helpOf(t, c.Name+" --all")
		for _, f := range append(c.Flags, root.Flags...) {
			if want := c.Name != "run" || f.Name != "config"; strings.Contains(text, "\n  "+f.Usage()+"  ") != want {
				t.Errorf("the help of %s: listing %s should be %t", c.Name, f.Usage(), want)
			}
		}
	}
}

func TestServerHelpIsAbridged(t *testing.T) {
	text := helpOf(t, "serve")
	for want, shown := range map[string]bool{
		"\nCluster:\n": true, "--listen=": true, "--all": true, "--io-uring": false,
	} {
		if strings.Contains(text, want) != shown {
			t.Errorf("%q is shown: %t", want, !shown)
		}
	}

	for _, entry := range strings.Split(text, "\n  --")[1:] {
		entry, _, _ = strings.Cut(entry, "\n\n")
		if strings.Count(entry, "\n") > 1 {
			t.Errorf("a flag has more than two lines:\n  --%s", entry)
		}
	}

	if !strings.Contains(helpOf(t, "--all"), "--io-uring") {
		t.Error("seqd --help --all lacks the server's flags")
	}
}

func TestRunHelpHasItsOwnMemoryDefaults(t *testing.T) {
	if text := helpOf(t, "run --all"); strings.Contains(text, "--ephemeral") || !strings.Contains(text, "sixteenth") {
		t.Errorf("the help of seqd run describes the defaults of another command:\n%s", text)
	}
}

func TestUnknownFlag(t *testing.T) {
	for line, want := range map[string]string{
		"-p 5432":                "unknown flag -p, did you mean --listen=HOST:PORT,...?",
		"serve --port=5432":      "unknown flag --port, did you mean --listen=HOST:PORT,...?",
		"-D/srv/seqd":            "unknown flag -D, did you mean --data-dir=DIR?",
		"restore f -D d":         "unknown flag -D, did you mean --data-dir=DIR?",
		"cluster status -p 5533": "unknown flag -p, did you mean --node=HOST:PORT?",
		"trial -p 6000":          "unknown flag -p, did you mean --port=PORT?",
		"-data-dir=d":            "unknown flag -data-dir, did you mean --data-dir=DIR?",
		"doctor -D d":            "unknown flag -D",
		"-V":                     `unknown flag -V; to print the version, run "seqd version"`,
		"--lisen x":              `unknown flag --lisen, did you mean "--listen"?`,
		"serve --all":            "unknown flag --all",
	} {
		_, _, err := parse(t, strings.Fields(line)...)
		if err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), `"-h"`) {
			t.Errorf("seqd %s: got %v, want %s", line, err, want)
		}
	}
}
