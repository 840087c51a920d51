package settings

import (
	"strings"

	"seqd/protocol/sqlstate"
)

// Parameter is a parameter's name and its initial value for a session.
type Parameter struct{ Name, Value string }

// ParseOptions parses the "options" startup parameter (PGOPTIONS), which contains command-line switches for the
// PostgreSQL server. Only -c name=value and --name=value are accepted.
func ParseOptions(options string) ([]Parameter, error) {
	var parameters []Parameter
	words := splitOptions(options)
	for i := 0; i < len(words); i++ {
		word := words[i]
		assignment, ok := strings.CutPrefix(word, "--")
		if !ok {
			assignment, ok = strings.CutPrefix(word, "-c")
			if ok && assignment == "" && i+1 < len(words) {
				i++
				assignment = words[i]
			}
		}

		name, value, assigned := strings.Cut(assignment, "=")
		switch {
		case !ok || name == "":
			return nil, sqlstate.Errorf(sqlstate.SyntaxError,
				"invalid command-line argument for server process: %s", word).
				WithHint("Try \"postgres --help\" for more information.")
		case !assigned:
			return nil, sqlstate.Errorf(sqlstate.SyntaxError, "-c %s requires a value", assignment)
		}

		// In a switch, a hyphen in the name is equivalent to an underscore.
		parameters = append(parameters, Parameter{strings.ReplaceAll(name, "-", "_"), value})
	}

	return parameters, nil
}

// splitOptions splits s at white space. A backslash escapes the next byte.
func splitOptions(s string) []string {
	var words []string
	var word strings.Builder
	inWord := false
	for i := 0; i < len(s); i++ {
		c := s[i]
		switch {
		case strings.IndexByte(" \t\n\v\f\r", c) >= 0:
			if inWord {
				words = append(words, word.String())
				word.Reset()
				inWord = false
			}
			continue
		case c == '\\' && i+1 < len(s):
			i++
			c = s[i]
		}

		word.WriteByte(c)
		inWord = true
	}

	if inWord {
		words = append(words, word.String())
	}

	return words
}
