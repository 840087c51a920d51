package scalar

import "regexp/syntax"

// behind is a flag that this package adds to those of users. The search begins behind the start
// of the text, so nothing matches that must stand at the start.
const behind = "^"

func behindStart(start int64) string {
	if start > 1 {
		return behind
	}
	return ""
}

// withoutStart returns the expression with a part that never matches in place of the start of the
// text.
func withoutStart(translated string) (string, error) {
	tree, err := syntax.Parse(translated, syntax.Perl)
	if err != nil {
		return "", err
	}
	var walk func(*syntax.Regexp)
	walk = func(re *syntax.Regexp) {
		if re.Op == syntax.OpBeginText {
			re.Op = syntax.OpNoMatch
		}
		for _, sub := range re.Sub {
			walk(sub)
		}
	}
	walk(tree)
	return tree.String(), nil
}
