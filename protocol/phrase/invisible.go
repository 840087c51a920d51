package phrase

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// misreadMark is the byte order mark of UTF-8, as it reads in Latin-1 or Windows-1252.
const misreadMark = "ï»¿"

var characterNames = map[rune]string{
	' ': "a space", '\t': "a tab", '\r': "a carriage return", '\n': "a line feed",
	'\u00a0': "a no-break space", '\u200b': "a zero-width space", '\ufeff': "a byte order mark",
}

// DescribeInvisible returns a phrase such as "ends with a space (U+0020)" for the first invisible character of text, or
// "" if there is none. Editors, spreadsheets and web pages add such characters to users' files, where they make a name
// differ from another one that looks the same. Ordinary spaces and control characters within the text are ignored,
// because they serve as separators.
func DescribeInvisible(text string) string {
	if strings.HasPrefix(text, misreadMark) {
		return "begins with a byte order mark that was read in another encoding"
	}

	var previous rune
	for i, c := range text {
		if IsInvisible(c) && !joins(previous, c) {
			switch {
			case i == 0:
				return "begins with " + CharacterName(c)
			case i+utf8.RuneLen(c) == len(text):
				return "ends with " + CharacterName(c)
			case c > unicode.MaxASCII && c != '\u3000': // U+3000 is the ordinary space of Chinese and Japanese.
				return "contains " + CharacterName(c)
			}
		}

		previous = c
	}

	return ""
}

// IsInvisible reports whether c is white space, or has no visible form.
func IsInvisible(c rune) bool {
	if c <= unicode.MaxASCII {
		return c <= ' ' || c == unicode.MaxASCII
	}
	return unicode.In(c, unicode.White_Space, unicode.Cc, unicode.Cf, unicode.Other_Default_Ignorable_Code_Point) &&
		!unicode.Is(unicode.Prepended_Concatenation_Mark, c)
}

// joins reports whether c is a joiner or a tag that changes how the previous character looks, as in Persian
// or an emoji.
func joins(previous, c rune) bool {
	const firstShaped, firstTag, lastTag = '\u0600', '\U000e0020', '\U000e007f'
	return (unicode.Is(unicode.Join_Control, c) || (c >= firstTag && c <= lastTag)) &&
		previous >= firstShaped && !unicode.In(previous, unicode.Latin, unicode.Han)
}

// CharacterName returns a phrase such as "a space (U+0020)" for an invisible character.
func CharacterName(c rune) string {
	if name, ok := characterNames[c]; ok {
		return fmt.Sprintf("%s (%U)", name, c)
	}
	return fmt.Sprintf("an invisible character (%U)", c)
}
