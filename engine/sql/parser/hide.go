package parser

import (
	"regexp"
	"strings"
)

// hidden stands in place of a password.
const hidden = "'***'"

// HidePasswords redacts the literals that follow the word PASSWORD in a query message, so that the message can be
// shown to other users. Any text after that word that cannot be tokenized is removed entirely. In a message that
// contains SECURITY LABEL, it also redacts the literals that may contain the secret of a shuffled sequence.
//
// Whether a backslash escapes a following quote depends on the sender's settings. If that affects the result, all
// text after the first PASSWORD or SECURITY is removed.
func HidePasswords(src string) string {
	labels := indexFold(src, "security") >= 0 && indexFold(src, "label") >= 0
	if !labels && indexFold(src, "password") < 0 {
		return src
	}
	shown := hidePasswords(src, Strings{}, labels)
	if strings.Contains(src, `\'`) && hidePasswords(src, Strings{Escapes: true}, labels) != shown {
		return src[:len(BeforeSecrets(src))+len("password")] + " " + hidden // Both words have the same length.
	}
	return shown
}

// BeforeSecrets returns the text before the first occurrence of the word PASSWORD or SECURITY. The result is safe to
// show even if src is only the beginning of a query message.
func BeforeSecrets(src string) string {
	for _, word := range []string{"password", "security"} {
		if at := indexFold(src, word); at >= 0 {
			src = src[:at]
		}
	}
	return src
}

// labelSecret matches the option "secret" of a security label. It also matches long hexadecimal numbers, in case the
// name of the option is misspelled or the label has the wrong kind of quotes.
var labelSecret = regexp.MustCompile(`(?i)secret\s*=|[0-9a-f]{16}`)

func hidePasswords(src string, literals Strings, labels bool) string {
	l, err := newLexer(nil, src)
	if err != nil {
		return hidden
	}
	l.strings = literals
	var b strings.Builder
	kept := 0 // src up to here is in b
	after := false
	for {
		t, err := l.next()
		switch {
		case err != nil && (after || labels):
			return b.String() + src[kept:t.start] + hidden
		case err != nil || t.kind == tokEOF:
			return b.String() + src[kept:]
		case after && t.kind == tokString, labels && labelSecret.MatchString(t.text):
			b.WriteString(src[kept:t.start] + hidden)
			kept = t.end
		}
		after = t.text == "password" && t.kind != tokString
	}
}

// indexFold returns where s has an ASCII word in whatever case, or -1.
func indexFold(s, word string) int {
	for i := 0; i+len(word) <= len(s); i++ {
		if s[i]|0x20 == word[0]|0x20 && strings.EqualFold(s[i:i+len(word)], word) {
			return i
		}
	}
	return -1
}
