package hba

import (
	"fmt"
	"regexp"
	"strings"
)

// compile compiles the token's regular expression if the token starts with a slash. As in PostgreSQL, quotes make
// no difference. The result is an error message, or "" on success.
func (t *Token) compile() string {
	text, ok := strings.CutPrefix(t.Text, "/")
	if !ok {
		return ""
	}

	// Match PostgreSQL's behavior: "." also matches a newline, and "^" and "$" match only at the ends of the string.
	pattern, err := regexp.Compile("(?s)" + text)
	if err != nil {
		return fmt.Sprintf(`invalid regular expression "%s": %s`,
			text, strings.TrimPrefix(err.Error(), "error parsing regexp: "))
	}

	t.pattern = pattern
	return ""
}

// ambiguousSyntax finds syntax that is valid in both Go and PostgreSQL but has different meanings. Its first group
// is that syntax:
//   - \b and \B, which are word boundaries in Go but characters in PostgreSQL
//   - \x with more than two digits, and numeric escapes, which can be back references in PostgreSQL
//   - collating elements and equivalence classes, such as [[.a.]] and [[=a=]]
//
// The other alternative skips an escaped character, so that \\b is not mistaken for \b.
var ambiguousSyntax = regexp.MustCompile(`(\\[bB1-9]|\\x[[:xdigit:]]{3}|\[\.[^\]]+\.\]|\[=[^\]]+=\])|\\.`)

// compileName is like compile, for a token that stands for database or role names. It also rejects a regular
// expression that would match different names than in PostgreSQL.
func (t *Token) compileName() string {
	if message := t.compile(); t.pattern == nil {
		return message
	}

	for _, found := range ambiguousSyntax.FindAllStringSubmatch(t.Text, -1) {
		if found[1] != "" {
			return fmt.Sprintf(`invalid regular expression "%s": %s is not supported`, t.Text[1:], found[1])
		}
	}

	return ""
}

// matchesName reports whether a name matches the token's regular expression. If the token has none, the name must
// equal the token's text.
func (t Token) matchesName(name string) bool {
	if t.pattern != nil {
		return t.pattern.MatchString(name)
	}
	return t.Text == name
}

// group reports whether the token has the form +role, which stands for all members of that role.
func (t Token) group() bool { return !t.Quoted && strings.HasPrefix(t.Text, "+") }

// matchesRole reports whether the token stands for the given user, like PostgreSQL's check_role. member reports
// whether the user is a member of a role.
func (t Token) matchesRole(user string, member func(role string) bool) bool {
	if t.group() {
		return member(t.Text[1:])
	}
	return t.keyword("all") || t.matchesName(user)
}
