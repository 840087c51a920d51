package manual

import (
	"fmt"
	"regexp"
	"strings"
)

var (
	spaces  = regexp.MustCompile(`[ \t]+`)
	dashes  = regexp.MustCompile(`--+`)
	margins = regexp.MustCompile(`\s*\n\s*`)
)

// Matches reports whether output is what a page shows. The widths of columns do not matter, and "…" matches anything.
func Matches(shown, output string) bool {
	plain := func(text string) string {
		text = dashes.ReplaceAllString(spaces.ReplaceAllString(strings.TrimSpace(text), " "), "--")
		return margins.ReplaceAllString(text, "\n")
	}

	parts := strings.Split(plain(shown), "…")
	for i, part := range parts {
		parts[i] = regexp.QuoteMeta(strings.TrimSpace(part))
	}

	return regexp.MustCompile(`(?s)^` + strings.Join(parts, ".*") + `$`).MatchString(plain(output))
}

// varying matches the parts of a message that differ between runs: cluster IDs, node names, a node's role in the table
// of "seqd cluster status", and numbers.
var varying = regexp.MustCompile(`\b[a-z2-7]{26}\b|\bnode-\w{12}\b|  (leader|voter)  |\d+(\.\d+)*`)

// CheckOutput returns an error unless a command's output has the wording that a page shows. Unlike Matches, it ignores
// line breaks and the parts that differ between runs. If the page shows nothing, any output is accepted.
func CheckOutput(command, shown, output string) error {
	wording := func(text string) string {
		return strings.Join(strings.Fields(varying.ReplaceAllString(text, " _ ")), " ")
	}
	if shown != "" && !Matches(wording(shown), wording(output)) {
		return fmt.Errorf("%s\nprinted\n%s\nbut the page shows\n%s", command, output, shown)
	}

	return nil
}
