package query

import (
	"regexp"
	"strings"

	"seqd/server/sql/pgtypes"
)

// labelLiteral matches a literal in a stored expression, with its optional cast to an enum or enum array (see
// pgtypes.Mark). It also matches quoted identifiers, because they can contain an apostrophe.
var labelLiteral = regexp.MustCompile(`"(?:[^"]|"")*"|'((?:[^']|'')*)'(?:::(\x03[0-9]+\x03)(\[\])?)?`)

// RenamedLabel returns the stored expression text, updated for the renaming of an enum label from old to name.
func RenamedLabel(text string, enum pgtypes.OID, old, name string) string {
	mark := pgtypes.Mark(enum)
	if !strings.Contains(text, mark) {
		return text
	}

	renamed := func(label string) string {
		if label == old {
			return name
		}
		return label
	}

	return labelLiteral.ReplaceAllStringFunc(text, func(found string) string {
		part := labelLiteral.FindStringSubmatch(found)
		if part[2] != mark {
			return found
		}

		literal := strings.ReplaceAll(part[1], "''", "'")
		if part[3] == "" {
			literal = renamed(literal)
		} else {
			labels, err := pgtypes.ParseArrayWith(pgtypes.Text, literal, func(label string) (value, error) {
				return pgtypes.NewText(renamed(label)), nil
			})
			if err != nil {
				return found
			}
			literal = pgtypes.Default.TextOf(pgtypes.TextArray, labels)
		}

		return "'" + strings.ReplaceAll(literal, "'", "''") + "'::" + mark + part[3]
	})
}
