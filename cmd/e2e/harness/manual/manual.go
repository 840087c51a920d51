// Package manual reads the documentation, so that tests can run the commands in it.
package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Path returns the path of a file, given its path relative to the root of the repository.
func Path(t testing.TB, file string) string {
	t.Helper()
	root := "."
	for _, err := os.Stat(filepath.Join(root, "go.mod")); err != nil; _, err = os.Stat(filepath.Join(root, "go.mod")) {
		if root = filepath.Join(root, ".."); len(root) > 100 {
			t.Fatal("no go.mod above this directory")
		}
	}
	return filepath.Join(root, file)
}

// Example returns the path of the file with the given name in a subdirectory of examples.
func Example(t testing.TB, name string) string {
	t.Helper()
	found, _ := filepath.Glob(Path(t, "examples/*/"+name)) // The pattern is valid.
	if len(found) != 1 {
		t.Fatalf("%d examples have the name %s", len(found), name)
	}
	return found[0]
}

// Section returns the text under a heading of a page. The page's path is relative to the root of the repository.
func Section(t testing.TB, page, heading string) string {
	t.Helper()
	text, err := os.ReadFile(Path(t, page))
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

var fenced = regexp.MustCompile("(?s)```\\w+\n(.*?)```")

// Code returns the fenced code blocks under a heading of a page. There must be at least one.
func Code(t testing.TB, page, heading string) (code []string) {
	t.Helper()
	for _, m := range fenced.FindAllStringSubmatch(Section(t, page, heading), -1) {
		code = append(code, m[1])
	}
	if code == nil {
		t.Fatalf("%s has no code block under the heading %q", page, heading)
	}
	return code
}

// Block is a group of consecutive commands in a page.
type Block struct {
	// Where is the text after "# On " in the comment that starts the block, without the colon. It is "" if the block
	// has no such comment.
	Where    string
	Commands []string
}

// Blocks returns the indented code blocks of a text. Each line is one command, and an empty line ends a block.
func Blocks(text string) (blocks []Block) {
	open := false
	for line := range strings.Lines(text) {
		code, indented := strings.CutPrefix(strings.TrimRight(line, "\n"), "    ")
		if indented && !open {
			blocks = append(blocks, Block{})
		}
		if open = indented; !open {
			continue
		}
		last := &blocks[len(blocks)-1]
		if where, ok := strings.CutPrefix(code, "# On "); ok {
			last.Where = strings.TrimSuffix(where, ":")
		} else {
			last.Commands = append(last.Commands, code)
		}
	}
	return blocks
}
