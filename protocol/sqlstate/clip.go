package sqlstate

import (
	"slices"
	"unicode/utf8"
)

// MaxQuoted is the length in bytes at which a value in an error is truncated. PostgreSQL quotes most values in full,
// but here the copies would use memory for which no session is charged.
const MaxQuoted = 64 << 10

// Clip truncates a text that is longer than MaxQuoted at a character boundary, and appends an ellipsis.
func Clip(text string) string {
	if len(text) <= MaxQuoted {
		return text
	}

	end := MaxQuoted
	for end > MaxQuoted-utf8.UTFMax && !utf8.RuneStart(text[end]) {
		end--
	}

	return text[:end] + "..."
}

// clipArguments applies Clip to the strings among the arguments of a format.
func clipArguments(args []any) []any {
	for i, arg := range args {
		if text, ok := arg.(string); ok && len(text) > MaxQuoted {
			args = slices.Clone(args)
			args[i] = Clip(text)
		}
	}

	return args
}
