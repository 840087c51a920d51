package scalar

import "regexp/syntax"

// behind is an internal flag that is added to the user's flags when a search begins after the start of the text. With
// this flag, anchors for the start of the text never match.
const behind = "^"

func behindStart(start int64) string {
	if start > 1 {
		return behind
	}
	return ""
}

// removeStart replaces each anchor for the start of the text with a part that never matches. It returns the text of
// the changed expression.
func removeStart(tree *syntax.Regexp) string {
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
	return tree.String()
}
