package phrase

import (
	"regexp"
	"strings"
)

// ShellQuote quotes text as one word for a POSIX shell.
func ShellQuote(text string) string {
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// These match the words that are printed without quotes.
var (
	plainName     = regexp.MustCompile(`^[\w.-]+$`)
	plainPath     = regexp.MustCompile(`^[\pL\p{Nd}_./+:@%,-]+$`)
	plainArgument = regexp.MustCompile(`^[\w./+:@%,=-]+$`)
)

// ShellName quotes the name of a role or database for a shell, unless it is plain.
func ShellName(name string) string { return quoteUnless(plainName, name) }

// ShellPath quotes a path or an address for a shell, unless it is plain.
func ShellPath(path string) string { return quoteUnless(plainPath, path) }

// ShellArgument quotes an argument such as --flag=value for a shell, unless it is plain.
func ShellArgument(argument string) string { return quoteUnless(plainArgument, argument) }

func quoteUnless(plain *regexp.Regexp, word string) string {
	if plain.MatchString(word) {
		return word
	}
	return ShellQuote(word)
}
