package yamlfile

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"seqd/protocol/phrase"
)

// Mistake is a common mistake in a line, with the advice for it.
type Mistake struct {
	Line   *regexp.Regexp
	Advice string
}

// commonMistakes lists the mistakes that any file can have. The first match applies.
var commonMistakes = []Mistake{
	{regexp.MustCompile(`^ *\t`), "the line is indented with a tab; YAML allows only spaces"},
	{regexp.MustCompile("^```"), "remove the lines with ```, which belong to Markdown"},
	{regexp.MustCompile(`^ *[\w-]+:\S`), `put a space after the colon, as in "key: value"`},
	{regexp.MustCompile(`[“”‘’]`), "replace the typographic quotation marks with plain ones"},
	{regexp.MustCompile(`: +("[^"]*|'[^']*)$`), "the closing quotation mark is missing"},
	{regexp.MustCompile(`: +"[^"]*\\`),
		"a backslash inside double quotes starts an escape sequence; use single quotes"},
	{regexp.MustCompile(`: +\[[^\]]*$`), "the list has no closing bracket"},
}

// Explain replaces a syntax error with one that names the cause. The YAML library describes the state of its parser
// instead, and often blames an earlier line. If the cause is neither a common mistake nor one of the caller's, Explain
// returns err unchanged.
func Explain(text []byte, err error, mistakes []Mistake) error {
	const maxLines = 2000 // Each line costs one parse of the text before it.
	lines := strings.SplitAfter(string(text), "\n")

	// The culprit follows the longest valid prefix. A shorter prefix can be invalid only because it ends inside a list.
	for i := min(len(lines), maxLines) - 1; i >= 0; i-- {
		var prefix map[string]any
		if yaml.Unmarshal([]byte(strings.Join(lines[:i], "")), &prefix) != nil {
			continue
		}

		if found := phrase.DescribeInvisible(strings.Trim(lines[i], " \t\r\n")); found != "" {
			return fmt.Errorf("line %d: the line %s; remove that character, or replace it with an ordinary space",
				i+1, found)
		}

		for _, mistake := range slices.Concat(commonMistakes, mistakes) {
			if mistake.Line.MatchString(strings.TrimRight(lines[i], "\r\n")) {
				return fmt.Errorf("line %d: %s", i+1, mistake.Advice)
			}
		}

		break
	}

	return err
}
