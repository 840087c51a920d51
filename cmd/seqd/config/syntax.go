package config

import (
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"seqd/protocol/invisible"
)

// yamlMistakes lists common mistakes in a line of YAML, with the advice for each. The first match applies.
var yamlMistakes = []struct {
	line   *regexp.Regexp
	advice string
}{
	{regexp.MustCompile(`^ *\t`), "the line is indented with a tab; YAML allows only spaces"},
	{regexp.MustCompile(`^[\w-]+ *=`), `expected "key: value" lines, such as listen: 127.0.0.1:5433`},
	{regexp.MustCompile(`^[\w-]+:\S`), `put a space after the colon, as in "key: value"`},
	{regexp.MustCompile(`^ +[\w-]+: `), "the line is indented; start every key at the beginning of its line"},
	{regexp.MustCompile(`[“”‘’]`), "replace the typographic quotation marks with plain ones"},
	{regexp.MustCompile(`: +("[^"]*|'[^']*)$`), "the closing quotation mark is missing"},
	{regexp.MustCompile(`: +"[^"]*\\`), "a backslash inside double quotes starts an escape sequence; use single quotes"},
	{regexp.MustCompile(`: +\[[^\]]*$`), "the list has no closing bracket"},
	{regexp.MustCompile("^[\\w-]+: +([*\\[{@%`&!|>]|.*:( |$))"), `the value contains a character that is special in YAML; put the value in quotes, as in listen: "[::]:5433"`},
}

// explainSyntax replaces a YAML syntax error with one that names the cause. The YAML library describes the state of
// its parser instead, and often blames an earlier line. If the cause is not a common mistake, explainSyntax returns
// err unchanged.
func explainSyntax(text []byte, err error) error {
	const maxLines = 2000 // Each line costs one parse of the text before it.
	lines := strings.SplitAfter(string(text), "\n")
	// The culprit follows the longest valid prefix. A shorter prefix can be invalid only because it ends inside a list.
	for i := min(len(lines), maxLines) - 1; i >= 0; i-- {
		var prefix map[string]any
		if yaml.Unmarshal([]byte(strings.Join(lines[:i], "")), &prefix) != nil {
			continue
		}
		if found := invisible.Describe(strings.Trim(lines[i], " \t\r\n")); found != "" {
			return fmt.Errorf("line %d: the line %s; remove that character, or replace it with an ordinary space", i+1, found)
		}
		for _, mistake := range yamlMistakes {
			if mistake.line.MatchString(strings.TrimRight(lines[i], "\r\n")) {
				return fmt.Errorf("line %d: %s", i+1, mistake.advice)
			}
		}
		break
	}
	return err
}
