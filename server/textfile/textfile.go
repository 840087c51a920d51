// Package textfile decodes hand-edited text files, whose encoding depends on the user's editor, to UTF-8 without a
// byte order mark.
package textfile

import (
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode converts content to UTF-8. It recognizes UTF-8 and UTF-16 by their byte order marks. Content without a
// mark is treated as UTF-8 if it is valid UTF-8, and as Windows-1252 otherwise.
func Decode(content []byte) []byte {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), content)
	if err != nil {
		return content // the file ends in the middle of a character; let the parser report an error
	}
	if utf8.Valid(text) {
		return text
	}
	if western, err := charmap.Windows1252.NewDecoder().Bytes(text); err == nil {
		return western
	}

	return text
}
