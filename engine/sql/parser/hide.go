package parser

import "strings"

// hidden stands in place of a password.
const hidden = "'***'"

// HidePasswords redacts the literals that follow the word PASSWORD in a query message, so that the message can be
// shown to other users. Any text after that word that cannot be tokenized is removed entirely.
//
// Whether a backslash escapes a following quote depends on the sender's settings. If that affects the result, all
// text after the first PASSWORD is removed.
func HidePasswords(src string) string {
	at := indexFold(src, "password")
	if at < 0 {
		return src
	}
	shown := hidePasswords(src, Strings{})
	if strings.Contains(src, `\'`) && hidePasswords(src, Strings{Escapes: true}) != shown {
		return src[:at+len("password")] + " " + hidden
	}
	return shown
}

func hidePasswords(src string, literals Strings) string {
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
		case err != nil && after:
			return b.String() + src[kept:t.start] + hidden
		case err != nil || t.kind == tokEOF:
			return b.String() + src[kept:]
		case after && t.kind == tokString:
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
