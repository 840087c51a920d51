package main

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
)

// mutantsDir is the directory, below a package, that holds the package's mutants.
const mutantsDir = "testdata/mutants"

// mutant is a fault that is planted in one package. Its paths are relative to the root of the repository.
type mutant struct {
	path  string
	pkg   string
	test  string  // Test of the package that must catch the fault, or empty for its quick tests.
	also  []suite // Tests of other packages that must catch the fault too.
	hunks []hunk
}

// own returns the tests of the faulty package that must catch the fault.
func (m *mutant) own() suite { return suite{pkg: m.pkg, test: m.test} }

// hunk replaces some lines of a file. Both texts include the context lines.
type hunk struct{ file, old, new string }

// findMutants reads every mutant of the repository, in the order of their paths.
func findMutants(root fs.FS) (mutants []*mutant, err error) {
	err = fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != "." && strings.HasPrefix(d.Name(), "."):
			return fs.SkipDir
		case d.IsDir() || !strings.HasSuffix(path.Dir(name), "/"+mutantsDir):
			return nil
		}

		text, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}

		m, err := parseMutant(name, string(text))
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}

		mutants = append(mutants, m)
		return nil
	})

	return mutants, err
}

// parseMutant parses a description that is followed by a unified diff.
func parseMutant(name, text string) (*mutant, error) {
	m := &mutant{path: name, pkg: strings.TrimSuffix(path.Dir(name), "/"+mutantsDir)}
	header, diff, _ := strings.Cut("\n"+text, "\n--- ")
	described := false
	for line := range strings.Lines(header) {
		switch words := strings.Fields(line); {
		case len(words) == 0 || strings.HasPrefix(line, "diff ") || strings.HasPrefix(line, "index "):
		case words[0] == "Test:" && len(words) == 2:
			m.test = words[1]
		case words[0] != "Also:":
			described = true
		case len(words) == 3:
			m.also = append(m.also, suite{pkg: words[1], test: words[2]})
		default:
			return nil, fmt.Errorf("%q must have the form \"Also: PACKAGE TEST\"", strings.TrimSpace(line))
		}
	}

	if !described {
		return nil, errors.New("the file must begin with a description of the fault")
	}

	return m, m.parseDiff("--- " + diff)
}

func (m *mutant) parseDiff(diff string) error {
	file := ""
	for line := range strings.Lines(diff) {
		switch {
		case strings.HasPrefix(line, "--- "), strings.HasPrefix(line, "diff "), strings.HasPrefix(line, "index "):
		case strings.HasPrefix(line, "+++ b/"):
			file, _, _ = strings.Cut(strings.TrimSpace(strings.TrimPrefix(line, "+++ b/")), "\t")
			if path.Dir(file) != m.pkg || strings.HasSuffix(file, "_test.go") {
				return fmt.Errorf("%s is not a source file of the package %s", file, m.pkg)
			}
		case strings.HasPrefix(line, "@@") && file != "":
			m.hunks = append(m.hunks, hunk{file: file})
		case len(m.hunks) == 0 || !m.hunks[len(m.hunks)-1].add(line):
			return fmt.Errorf("%q is not a line of a unified diff", strings.TrimSpace(line))
		}
	}

	if len(m.hunks) == 0 {
		return errors.New("the diff changes nothing")
	}

	return nil
}

// add appends a line of a diff to the hunk, and reports whether the line is valid.
func (h *hunk) add(line string) bool {
	if line == "\n" { // Editors strip the space from an empty context line.
		line = " \n"
	}
	if line[0] == ' ' || line[0] == '-' {
		h.old += line[1:]
	}
	if line[0] == ' ' || line[0] == '+' {
		h.new += line[1:]
	}

	return strings.Contains(" -+", line[:1])
}

// apply returns the faulty text of each file that the mutant changes. It ignores line numbers, so that a mutant
// survives edits elsewhere in the file. A hunk must match exactly once, so that a fault never lands in the wrong place.
func (m *mutant) apply(root fs.FS) (map[string]string, error) {
	files := map[string]string{}
	for _, h := range m.hunks {
		text, ok := files[h.file]
		if !ok {
			source, err := fs.ReadFile(root, h.file)
			if err != nil {
				return nil, err
			}
			text = string(source)
		}

		lines := "\n" + h.old
		if at := strings.Index(text, lines); at < 0 || at != strings.LastIndex(text, lines) {
			return nil, fmt.Errorf("%s must contain these lines exactly once; update the patch:\n%s", h.file, h.old)
		}

		files[h.file] = strings.Replace(text, lines, "\n"+h.new, 1)
	}

	return files, nil
}
