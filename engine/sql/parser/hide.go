package parser

import (
	"strings"

	"seqd/engine/sql/meter"
)

// hidden stands in place of a password.
const hidden = "'***'"

// HidePasswords redacts the literals that follow the word PASSWORD in a query message, so that the message can be
// shown to other users. Any text after that word that cannot be tokenized is removed entirely.
//
// Whether a backslash escapes a following quote depends on the sender's settings. If that affects the result, all
// text after the first PASSWORD is removed.
func HidePasswords(src string) string { return HidePasswordsMetered(nil, src) }

// HidePasswordsMetered is HidePasswords for a message that may be large.
func HidePasswordsMetered(m *meter.Meter, src string) string {
	at := indexFold(m, src, "password")
	if at < 0 {
		return src
	}
	shown := hidePasswords(m, src, Strings{})
	if strings.Contains(src, `\'`) && hidePasswords(m, src, Strings{Escapes: true}) != shown {
		return m.Join(src[:at+len("password")], " ", hidden)
	}
	return shown
}

func hidePasswords(m *meter.Meter, src string, literals Strings) string {
	l, err := newLexer(m, src)
	if err != nil {
		return hidden
	}
	l.strings = literals
	var b []byte
	kept := 0 // src up to here is in b
	after := false
	for {
		t, err := l.next()
		switch {
		case err != nil && after:
			return meter.String(m.Write(m.Write(b, src[kept:t.start]), hidden))
		case (err != nil || t.kind == tokEOF) && kept == 0:
			return src
		case err != nil || t.kind == tokEOF:
			return meter.String(m.Write(b, src[kept:]))
		case after && t.kind == tokString:
			b = m.Write(m.Write(b, src[kept:t.start]), hidden)
			kept = t.end
		}
		after = t.text == "password" && t.kind != tokString
	}
}

// indexFold returns where s has an ASCII word in whatever case, or -1.
func indexFold(m *meter.Meter, s, word string) int {
	for i := 0; i+len(word) <= len(s); i++ {
		if m.Tick(1); strings.EqualFold(s[i:i+len(word)], word) {
			return i
		}
	}
	return -1
}
