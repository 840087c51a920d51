// Package manual reads the documents, so that tests play what they say.
package manual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Section returns the text below a heading of a page, which is named as from the repository's root.
func Section(t testing.TB, page, heading string) string {
	t.Helper()
	root := "."
	for _, err := os.Stat(filepath.Join(root, "go.mod")); err != nil; _, err = os.Stat(filepath.Join(root, "go.mod")) {
		if root = filepath.Join(root, ".."); len(root) > 100 {
			t.Fatal("no go.mod above this folder")
		}
	}
	text, err := os.ReadFile(filepath.Join(root, page))
	if err != nil {
		t.Fatal(err)
	}
	_, below, found := strings.Cut(string(text), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("%s has no %q", page, heading)
	}
	below, _, _ = strings.Cut(below, "\n## ")
	return below
}
