package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// list contains a suite's expected differences and the tests that are left out.
type list struct {
	leftOut map[string]bool
	// errors maps each test that is expected to differ to the errors that its failures must show.
	errors map[string][]*regexp.Regexp
}

func readList(s *suite) (*list, error) {
	path := filepath.Join(testdata, s.name+".txt")
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	l, err := parseList(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}

	return l, nil
}

// parseList parses a list, which consists of groups in these two forms:
//
//	left out: REASON
//		TEST
//
//	differs: REASON
//	error: REGULAR EXPRESSION
//		TEST
//
// A group has any number of tests, each on an indented line. A test may be in several "differs" groups. Each of
// its failed subtests must then print one of the errors. A line that starts with # is a comment.
func parseList(text string) (*list, error) {
	l := &list{leftOut: map[string]bool{}, errors: map[string][]*regexp.Regexp{}}
	var group string
	var pattern *regexp.Regexp
	for i, line := range strings.Split(text, "\n") {
		key, value, _ := strings.Cut(line, ": ")
		name := strings.TrimSpace(line)
		isTest := strings.HasPrefix(line, "\t")
		var err error
		switch {
		case name == "" || name[0] == '#':
		case (key == "left out" || key == "differs") && value != "":
			group = key
			pattern = nil
		case key == "error" && group == "differs" && value != "":
			pattern, err = regexp.Compile(value)
		case isTest && group == "left out":
			l.leftOut[name] = true
		case isTest && pattern != nil:
			l.errors[name] = append(l.errors[name], pattern)
		default:
			err = errors.New(`a test must be indented with a tab and follow "left out: REASON", or "differs: REASON" and "error: PATTERN"`)
		}

		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
	}

	return l, nil
}

// explains reports whether a test is listed as a difference and has failed only with its listed errors.
func (l *list) explains(name string, r *result) bool {
	return l.errors[name] != nil && len(r.Failures) > 0 && len(l.unexplained(name, r)) == 0
}

// unexplained returns the failures of a test that show none of its listed errors.
func (l *list) unexplained(name string, r *result) []string {
	return slices.DeleteFunc(slices.Clone(r.Failures), func(failure string) bool {
		return slices.ContainsFunc(l.errors[name], func(e *regexp.Regexp) bool { return e.MatchString(failure) })
	})
}
