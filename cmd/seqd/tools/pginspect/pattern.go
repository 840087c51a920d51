package pginspect

import (
	"slices"
	"strings"
)

// Patterns selects sequences by name, as the flags --only and --except do.
//
// A pattern has one of two forms. An unqualified pattern, such as "users_id_seq", matches in every schema. A
// qualified pattern, such as "public.users_id_seq", matches only in that schema. An asterisk matches any text, and
// case is significant.
//
// Within double quotes, dots and asterisks are ordinary characters, and a doubled quote stands for one quote. A
// quoted name can therefore be copied from the output of a command.
type Patterns []string

// Match reports whether any of the patterns matches s. An empty list matches nothing.
func (p Patterns) Match(s *Sequence) bool {
	return slices.ContainsFunc(p, func(pattern string) bool { return matchPattern(pattern, s) })
}

// Unmatched returns the patterns that match none of the sequences. Such a pattern is usually a typing mistake.
func (p Patterns) Unmatched(sequences []*Sequence) Patterns {
	return slices.DeleteFunc(slices.Clone(p), func(pattern string) bool {
		return slices.ContainsFunc(sequences, Patterns{pattern}.Match)
	})
}

func matchPattern(pattern string, s *Sequence) bool {
	if pattern == s.String() { // This also covers names that are printed with escapes, as U&"…".
		return true
	}

	switch parts := splitPattern(pattern); len(parts) {
	case 1:
		return parts[0].match(s.Name)
	case 2:
		return parts[0].match(s.Schema) && parts[1].match(s.Name)
	}

	return false
}

// glob is a pattern for one identifier. It holds the literal texts before, between and after the asterisks.
type glob []string

// splitPattern returns a glob for each dot-separated part of pattern.
func splitPattern(pattern string) []glob {
	parts := []glob{{""}}
	quoted := false
	for i := 0; i < len(pattern); i++ {
		part := &parts[len(parts)-1]
		switch c := pattern[i]; {
		case quoted && strings.HasPrefix(pattern[i:], `""`):
			(*part)[len(*part)-1] += `"`
			i++
		case c == '"':
			quoted = !quoted
		case c == '.' && !quoted:
			parts = append(parts, glob{""})
		case c == '*' && !quoted:
			*part = append(*part, "")
		default:
			(*part)[len(*part)-1] += pattern[i : i+1]
		}
	}

	return parts
}

func (g glob) match(name string) bool {
	rest, ok := strings.CutPrefix(name, g[0])
	if len(g) == 1 {
		return ok && rest == ""
	}

	for i := 1; ok && i < len(g)-1; i++ {
		_, rest, ok = strings.Cut(rest, g[i])
	}

	return ok && strings.HasSuffix(rest, g[len(g)-1])
}
