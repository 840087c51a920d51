package texts

import (
	"flag"
	"os"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "regenerate docs/commands.md")

func TestReferenceIsUpToDate(t *testing.T) {
	const file = "../../../docs/commands.md"
	want := Reference(seqd(t))
	if *rewrite {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(file); err != nil || string(got) != want {
		t.Errorf("docs/commands.md is out of date (read error: %v); run: go test ./cmd/packaging/texts -rewrite", err)
	}
}

// The reference takes each default from the help, so the help must state it.
func TestHelpStatesEveryDefault(t *testing.T) {
	root := seqd(t)
	for _, c := range all(root) {
		for _, f := range flagsOf(root, c.Name) {
			if _, stated := splitDefault(f.Help); f.Default != "" && stated != f.Default {
				t.Errorf("seqd %s --%s: the help states the default %q, want %q", c.Name, f.Name, stated, f.Default)
			}
		}
	}
}
