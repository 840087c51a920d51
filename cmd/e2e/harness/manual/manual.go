// Package manual reads the documentation, so that tests can run the commands in it.
package manual

import (
	"fmt"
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
		root = filepath.Join(root, "..")
		if len(root) > 100 {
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

// Section returns the text under a heading of a page, with its subsections. The page's path is relative to the root of
// the repository.
func Section(t testing.TB, page, heading string) string {
	t.Helper()

	text, err := os.ReadFile(Path(t, page))
	if err != nil {
		t.Fatal(err)
	}

	at := regexp.MustCompile(`\n(##+) ` + regexp.QuoteMeta(heading) + `\n`).FindSubmatchIndex(text)
	if at == nil {
		t.Fatalf("%s has no %q", page, heading)
	}

	level := at[3] - at[2]
	return regexp.MustCompile(fmt.Sprintf(`\n#{2,%d} `, level)).Split(string(text[at[1]:]), 2)[0]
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
	// Shown has the output that the page shows for each command, or "".
	Shown []string
}

// Blocks returns the indented code blocks of a text. An empty line ends a block. Each line is one command, except in a
// block with prompts ("$ "), where the lines without a prompt are output.
func Blocks(text string) (blocks []Block) {
	open := false
	prompted := false
	for line := range strings.Lines(fenced.ReplaceAllString(text, "")) {
		code, indented := strings.CutPrefix(strings.TrimRight(line, "\n"), "    ")
		if indented && !open {
			blocks = append(blocks, Block{})
			prompted = false
		}

		open = indented
		if !open {
			continue
		}

		last := &blocks[len(blocks)-1]
		where, isWhere := strings.CutPrefix(strings.TrimSpace(code), "# On ")
		command, hasPrompt := strings.CutPrefix(strings.TrimSpace(code), "$ ")
		switch {
		case isWhere:
			last.Where = strings.TrimSuffix(where, ":")
		case hasPrompt:
			prompted = true
			last.Commands = append(last.Commands, command)
			last.Shown = append(last.Shown, "")
		case prompted:
			last.Shown[len(last.Shown)-1] += code + "\n"
		default:
			last.Commands = append(last.Commands, code)
			last.Shown = append(last.Shown, "")
		}
	}

	return blocks
}
