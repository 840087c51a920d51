// Package isolation plays the specs of PostgreSQL's isolation tests on a server, with PostgreSQL's
// isolationtester, and compares what comes out with what PostgreSQL's source expects. A spec has
// sessions with steps, and a permutation is one order of these steps.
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
	setups       []string // blocks of SQL that run before each permutation
	teardown     string   // SQL that runs after each
	sessions     string   // as the file has them
	permutations []string // as a file has them
	// expected has the outputs of all permutations: the usual ones, and then each alternative.
	expected [][]string
}

// Read reads a spec from the folder src/test/isolation of PostgreSQL's source.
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
	if s.permutations == nil { // A spec that names none means all.
		for _, out := range s.expected[0] {
			s.permutations = append(s.permutations, `permutation "`+strings.ReplaceAll(stepsOf(out), " ", `" "`)+`"`)
		}
	}
	if n := len(s.expected[0]); n == 0 || n != len(s.permutations) {
		return nil, fmt.Errorf("%s has %d permutations, and its expected output %d", name, len(s.permutations), n)
	}
	return s, nil
}

// token is a comment, a block of SQL, a quoted name or a word.
var token = regexp.MustCompile(`#.*|\{[^}]*\}|"[^"]*"|\w+`)

// parse cuts a spec into its parts, which come in the order of Spec's fields.
func parse(name, text string) *Spec {
	s := &Spec{name: name}
	var starts []int // of the first session, and of each permutation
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

// from is the text of the spec without the permutations before the given one.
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

// byPermutation cuts the output of isolationtester into that of each permutation.
func byPermutation(out string) []string {
	return strings.Split(out, "\nstarting permutation: ")[1:]
}

// stepsOf returns the names of the steps, with which the output of a permutation begins.
func stepsOf(out string) string {
	steps, _, _ := strings.Cut(out, "\n")
	return steps
}
