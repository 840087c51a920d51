package parser

import (
	"regexp"
	"strings"

	"seqd/engine/sql/meter"
)

// hidden is the replacement for a password.
const hidden = "'***'"

// HidePasswords redacts the literals that follow the word PASSWORD in a query message, so that the message can be
// shown to other users. Any text after that word that cannot be tokenized is removed entirely, and so is a
// function body that sets a password. In a message that contains SECURITY LABEL, it also redacts the literals that may
// contain the secret of a shuffled sequence.
//
// Whether a backslash escapes a following quote depends on the sender's settings. If that affects the result, all
// text after the first PASSWORD or SECURITY is removed.
func HidePasswords(src string) string { return HidePasswordsMetered(nil, src) }

// HidePasswordsMetered is HidePasswords for a message that may be large.
func HidePasswordsMetered(m *meter.Meter, src string) string {
	labels := indexFold(m, src, "security") >= 0 && indexFold(m, src, "label") >= 0
	if !labels && indexFold(m, src, "password") < 0 {
		return src
	}
	shown := hidePasswords(m, src, Strings{}, labels)
	if strings.Contains(src, `\'`) && hidePasswords(m, src, Strings{Escapes: true}, labels) != shown {
		return m.Join(src[:len(beforeSecrets(m, src))+len("password")], " ", hidden) // Both words have the same length.
	}
	return shown
}

// BeforeSecrets returns the text before the first occurrence of the word PASSWORD or SECURITY. The result is safe to
// show even if src is only the beginning of a query message.
func BeforeSecrets(src string) string { return beforeSecrets(nil, src) }

func beforeSecrets(m *meter.Meter, src string) string {
	for _, word := range []string{"password", "security"} {
		if at := indexFold(m, src, word); at >= 0 {
			src = src[:at]
		}
	}
	return src
}

// labelSecret matches the option "secret" of a security label. It also matches long hexadecimal numbers, in case the
// name of the option is misspelled or the label has the wrong kind of quotes.
var labelSecret = regexp.MustCompile(`(?i)secret\s*=|[0-9a-f]{16}`)

// maxLabel is the length of the longest token that is searched for a secret, because the search cannot be canceled.
// Longer tokens are always redacted.
const maxLabel = 64 << 10

func hidePasswords(m *meter.Meter, src string, literals Strings, labels bool) string {
	l, err := newLexer(m, src)
	if err != nil {
		return hidden
	}
	l.strings = literals
	var b []byte
	kept := 0 // src[:kept] has been handled in b.
	after := false
	for {
		t, err := l.next()
		switch {
		case err != nil && (after || labels):
			return meter.String(m.Write(m.Write(b, src[kept:t.start]), hidden))
		case (err != nil || t.kind == tokEOF) && kept == 0:
			return src
		case err != nil || t.kind == tokEOF:
			return meter.String(m.Write(b, src[kept:]))
		case t.kind == tokString && (after || embedsPassword(m, t.text)), labels && (len(t.text) > maxLabel || labelSecret.MatchString(t.text)):
			b = m.Write(m.Write(b, src[kept:t.start]), hidden)
			kept = t.end
		}
		after = t.text == "password" && t.kind != tokString
	}
}

// embeddedPassword matches the start of a password in SQL text, including the placeholder of format().
var embeddedPassword = regexp.MustCompile(`(?i)\bpassword\s*(e?'|u&'|\$|%L|$)`)

// embedsPassword reports whether a literal looks like code that sets a password, such as the body of a DO block.
func embedsPassword(m *meter.Meter, literal string) bool {
	return indexFold(m, literal, "password") >= 0 && (indexFold(m, literal, "role") >= 0 || indexFold(m, literal, "user") >= 0) &&
		(len(literal) > maxLabel || embeddedPassword.MatchString(literal))
}

// indexFold returns the index of an ASCII word in s, ignoring case, or -1 if s does not contain it.
func indexFold(m *meter.Meter, s, word string) int {
	for i := 0; i+len(word) <= len(s); i++ {
		if m.Tick(1); s[i]|0x20 == word[0]|0x20 && strings.EqualFold(s[i:i+len(word)], word) {
			return i
		}
	}
	return -1
}
