package ddl

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/scalar"
)

// A stored definition can use regular expressions in Go's syntax, because the catalog does not record which release has
// stored it. This file keeps such patterns out of new definitions. It works on tokens, because the body of a function
// cannot be analyzed before the objects that it uses exist.

// rejectGoPatterns rejects a constant regular expression in Go's syntax in o, unless its previous definition
// has the pattern, or an object that the statement copies.
func (s *executor) rejectGoPatterns(old, o engine.Object) error {
	added, err := s.constantPatterns(o, newTexts(storedCode(old), storedCode(o)))
	if err != nil || len(added) == 0 {
		return err
	}

	for _, source := range append(slices.Clip(s.copied), old) {
		kept, err := s.constantPatterns(source, storedCode(source))
		if err != nil {
			return err
		}
		added = newTexts(kept, added)
	}

	for _, pattern := range added {
		err := scalar.RejectGoSyntax(s.Evaluator().TimeSlice().Meter(), pattern)
		code := sqlstate.CodeOf(err)
		if code == sqlstate.InvalidRegularExpression || code == sqlstate.FeatureNotSupported {
			err = s.UnlessSkipping(sqlstate.From(err).WithDetail("The pattern is \"%s\".", pattern))
		}
		if err != nil {
			return err
		}
	}

	return nil
}

// newTexts returns the elements of now that before lacks.
func newTexts(before, now []string) []string {
	known := make(map[string]bool, len(before))
	for _, text := range before {
		known[text] = true
	}
	return slices.DeleteFunc(now, func(text string) bool { return text == "" || known[text] })
}

// storedCode returns the expressions of an object, and its query or its body. o may be nil.
func storedCode(o engine.Object) []string {
	texts := storedExpressions(o)
	if query := storedQuery(o); query != nil {
		return append(texts, query.Query)
	}
	if f, ok := o.(*engine.Function); ok && (f.Language == engine.LanguageSQL || f.Language == engine.LanguagePLpgSQL) {
		return append(texts, f.Body)
	}

	return texts
}

// storedQuery returns the query of a view or the SQL-standard body of a function, and otherwise nil.
func storedQuery(o engine.Object) *engine.View {
	switch o := o.(type) {
	case *engine.Table:
		return o.View
	case *engine.Function:
		return o.Standard
	}

	return nil
}

// constantPatterns returns the constant regular expressions in some of the texts of o.
func (s *executor) constantPatterns(o engine.Object, texts []string) (patterns []string, err error) {
	ev := s.Evaluator()
	var account budget.Account
	account.Reset(ev.Budget())
	defer account.Close()

	for _, text := range texts {
		var quoting parser.Strings
		if query := storedQuery(o); query != nil && text == query.Query {
			quoting.Escapes = query.Escapes
		} else if f, ok := o.(*engine.Function); ok && text == f.Body {
			conforming, _ := ev.Setting("standard_conforming_strings") // The setting always exists.
			quoting.Escapes = conforming == "off"
		}

		var list parser.Tokens
		err := parser.Scan(ev.TimeSlice().Meter(), namespace.NameTypes(ev, text), quoting, func(t parser.Token) error {
			list = append(list, t)
			return account.Take(parser.TokenSize)
		})
		if err == nil {
			patterns = append(patterns, patternsIn(list)...)
		} else if !isLexicalError(err) { // A function with a lexical error fails when it is called.
			return nil, err
		}
	}

	return patterns, nil
}

func isLexicalError(err error) bool {
	code := sqlstate.CodeOf(err)
	return code == sqlstate.SyntaxError || code == sqlstate.FeatureNotSupported || strings.HasPrefix(string(code), "22")
}

// endsRegexOperator reports whether the token at i is the last of an operator that takes a regular expression.
func endsRegexOperator(l parser.Tokens, i int) bool {
	if l.Is(i, ")") && l.Is(i-2, ".") { // OPERATOR(schema.~)
		i--
	}
	return l.Is(i, "~", "~*", "!~", "!~*")
}

// bracket is an open parenthesis or square bracket.
type bracket struct {
	name     string // The word before it.
	patterns bool   // It is the array in ~ ANY (ARRAY[…]).
	starts   []int  // The first token of each argument or element.
}

// patternsIn returns the constants that are used as regular expressions.
func patternsIn(l parser.Tokens) (list []string) {
	var open []bracket
	add := func(pattern string, ok bool) {
		if ok {
			list = append(list, pattern)
		}
	}

	for i := range l {
		top := len(open) - 1
		switch {
		case endsRegexOperator(l, i):
			add(stringConstant(l, i+1, false))
		case l.Is(i, "similar") && l.Is(i+1, "to"):
			if pattern, ok := stringConstant(l, i+2, false); ok && !l.Is(i+3, "escape") {
				add(fromSimilar(pattern))
			}
		case l.Is(i, "(", "["):
			b := bracket{name: l[max(i-1, 0)].Text, starts: []int{i + 1}}
			b.patterns = l.Is(i-1, "array") && l.Is(i-3, "any", "some", "all") && endsRegexOperator(l, i-4)
			open = append(open, b)
		case top < 0:
		case l.Is(i, ",") || (l.Is(i, "from", "for") && open[top].name == "substring"):
			open[top].starts = append(open[top].starts, i+1)
		case l.Is(i, ")", "]"):
			for _, start := range patternArguments(l, open[top]) {
				add(stringConstant(l, start, true))
			}
			if b := open[top]; b.name == "similar_to_escape" && len(b.starts) == 1 {
				if pattern, ok := stringConstant(l, b.starts[0], true); ok {
					add(fromSimilar(pattern))
				}
			}
			open = open[:top]
		}
	}

	return list
}

// flagsArgument has the index of the flags for each function whose second argument is a regular expression.
var flagsArgument = map[string]int{
	"regexp_match": 2, "regexp_matches": 2, "regexp_like": 2, "regexp_split_to_array": 2, "regexp_split_to_table": 2,
	"regexp_replace": 3, "regexp_count": 3, "regexp_substr": 4, "regexp_instr": 5,
}

// patternArguments returns the first tokens of the regular expressions directly inside a pair of brackets.
func patternArguments(l parser.Tokens, b bracket) []int {
	flagsAt, takesPattern := flagsArgument[b.name]
	switch {
	case b.patterns:
		return b.starts
	case b.name == "substring" && len(b.starts) == 2:
		return b.starts[1:]
	case !takesPattern || len(b.starts) < 2:
		return nil
	case len(b.starts) > flagsAt:
		if flags, _ := stringConstant(l, b.starts[len(b.starts)-1], true); strings.ContainsAny(flags, "qxbe") {
			return nil // These flags select another syntax.
		}
	}

	return b.starts[1:2]
}

// stringConstant returns the value of the operand or argument that begins at i, if it consists of string constants
// with casts and concatenation.
func stringConstant(l parser.Tokens, i int, isArgument bool) (value string, ok bool) {
	var b strings.Builder
	depth := 0
	for {
		for ; l.Is(i, "("); i++ {
			depth++
		}
		if l[i].Class != parser.TokenString {
			return "", false
		}

		b.WriteString(l[i].Text)
		for i = afterCasts(l, i+1); depth > 0 && l.Is(i, ")"); i = afterCasts(l, i+1) {
			depth--
		}

		switch {
		case depth == 0 && !isArgument:
			return b.String(), true
		case !l.Is(i, "||"):
			return b.String(), depth == 0 && l.Is(i, ",", ")", "]")
		}

		i++
	}
}

// afterCasts returns the index of the token that follows the casts at i, if there are any.
func afterCasts(l parser.Tokens, i int) int {
	for l.Is(i, "::", ".") && i+2 < len(l) {
		i += 2
		if l.Is(i, "varying") {
			i++
		}
	}

	return i
}

// fromSimilar converts a pattern of SIMILAR TO to a regular expression.
func fromSimilar(pattern string) (string, bool) {
	v, err := scalar.Functions["similar_to_escape_1"]([]pgtypes.Value{pgtypes.NewText(pattern)})
	if err != nil {
		return "", false
	}
	return v.Text(), true
}
