// Package isolation runs the specs of PostgreSQL's isolation tests against a server, using PostgreSQL's
// isolationtester, and compares the output with the expected output in PostgreSQL's source. A spec defines sessions
// that consist of steps, and a permutation is one ordering of those steps.
package isolation

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// Spec is a spec with its expected outputs.
type Spec struct {
	name         string
	setups       []string // Blocks of SQL that run before each permutation.
	teardown     string   // SQL that runs after each permutation.
	sessions     string   // Session definitions, as written in the file.
	permutations []string // Permutations, in the syntax of a spec file.
	// expected holds the outputs of all permutations, first from the main expected file and then from each alternative
	// file.
	expected [][]string
}

// Read reads a spec from the directory src/test/isolation of PostgreSQL's source.
func Read(dir, name string) (*Spec, error) {
	text, err := os.ReadFile(filepath.Join(dir, "specs", name+".spec"))
	if err != nil {
		return nil, err
	}

	s := parse(name, string(text))
	base := filepath.Join(dir, "expected", name)
	alternatives, err := filepath.Glob(base + "_[0-9].out")
	if err != nil {
		return nil, err
	}

	for _, path := range append([]string{base + ".out"}, alternatives...) {
		out, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		s.expected = append(s.expected, byPermutation(string(out)))
	}

	if s.permutations == nil { // A spec that lists no permutations runs all possible ones.
		for _, out := range s.expected[0] {
			s.permutations = append(s.permutations, `permutation "`+strings.ReplaceAll(stepsOf(out), " ", `" "`)+`"`)
		}
	}

	if n := len(s.expected[0]); n == 0 || n != len(s.permutations) {
		return nil, fmt.Errorf("%s has %d permutations, and its expected output %d", name, len(s.permutations), n)
	}

	return s, nil
}

// token matches a comment, a block of SQL, a quoted name or a word.
var token = regexp.MustCompile(`#.*|\{[^}]*\}|"[^"]*"|\w+`)

// parse splits a spec into its parts, which appear in the order of Spec's fields.
func parse(name, text string) *Spec {
	s := &Spec{name: name}
	var starts []int // Offsets of the first session and of each permutation.
	keyword := ""
	for _, at := range token.FindAllStringIndex(text, -1) {
		switch t := text[at[0]:at[1]]; {
		case t == "permutation", t == "session" && starts == nil:
			starts = append(starts, at[0])
		case starts != nil, t[0] == '#':
		case t[0] != '{':
			keyword = t
		case keyword == "setup":
			s.setups = append(s.setups, t[1:len(t)-1])
		default:
			s.teardown = t[1 : len(t)-1]
		}
	}

	starts = append(starts, len(text))
	for i, end := range starts[1:] {
		if part := text[starts[i]:end]; i == 0 {
			s.sessions = part
		} else {
			s.permutations = append(s.permutations, part)
		}
	}

	return s
}

// from returns the text of the spec without the permutations before the given one.
func (s *Spec) from(first int) string {
	var b strings.Builder
	block := func(keyword, sql string) {
		if sql != "" {
			fmt.Fprintf(&b, "%s {%s}\n", keyword, sql)
		}
	}
	for _, sql := range s.setups {
		block("setup", sql)
	}

	block("teardown", s.teardown)
	return b.String() + s.sessions + "\n" + strings.Join(s.permutations[first:], "\n") + "\n"
}

// byPermutation splits the output of isolationtester into one string per permutation.
func byPermutation(out string) []string {
	return strings.Split(out, "\nstarting permutation: ")[1:]
}

// stepsOf returns the step names at the start of a permutation's output.
func stepsOf(out string) string {
	steps, _, _ := strings.Cut(out, "\n")
	return steps
}
