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
// function body that sets a password. In a message that may set the secret of a shuffled sequence, it also redacts the
// tokens that may contain that secret.
//
// Whether a backslash escapes a following quote depends on the sender's settings. If that affects the result, all
// text after the first of the secretWords is removed.
func HidePasswords(src string) string { return HidePasswordsMetered(nil, src) }

// HidePasswordsMetered is HidePasswords for a message that may be large.
func HidePasswordsMetered(m *meter.Meter, src string) string {
	has := func(word string) bool { return indexFold(m, src, word) >= 0 }
	labels := has("security") && has("label") || has("sequence") && (has("secret") || has("shuffled") || len(src) <= maxLabel && optionList.MatchString(src))
	if !labels && !has("password") {
		return src
	}
	shown := hidePasswords(m, src, Strings{}, labels)
	if strings.Contains(src, `\'`) && hidePasswords(m, src, Strings{Escapes: true}, labels) != shown {
		_, end := firstSecretWord(m, src)
		return m.Join(src[:end], " ", hidden)
	}
	return shown
}

// optionList matches the start of a sequence's options, among which a secret can have a misspelled name.
var optionList = regexp.MustCompile(`(?i)\b(set|with)\s*\(`)

// secretWords are the words that precede a password or a secret.
var secretWords = []string{"password", "security", "shuffled", "secret"}

// BeforeSecrets returns the text before the first of the secretWords. The result is safe to show even if src is only
// the beginning of a query message.
func BeforeSecrets(src string) string {
	start, _ := firstSecretWord(nil, src)
	return src[:start]
}

// firstSecretWord returns the offsets of the first of the secretWords. Both are len(src) if there is none.
func firstSecretWord(m *meter.Meter, src string) (start, end int) {
	start, end = len(src), len(src)
	for _, word := range secretWords {
		if at := indexFold(m, src[:start], word); at >= 0 {
			start, end = at, at+len(word)
		}
	}
	return start, end
}

// labelSecret matches the option "secret" of a security label. It also matches long hexadecimal numbers, in case the
// name of the option is misspelled or the label has the wrong kind of quotes.
var labelSecret = regexp.MustCompile(`(?i)secret\s*=|[0-9a-f]{16}`)

// maxLabel is the length of the longest token that is searched for a secret, because the search cannot be canceled.
// Longer tokens are always redacted.
const maxLabel = 64 << 10

// mayHoldSecret reports whether a token may contain a secret. A number that fits a bigint is too short for one.
func mayHoldSecret(t token) bool {
	if t.kind == tokFloat && len(t.text) <= len("9223372036854775807") {
		return false
	}
	return len(t.text) > maxLabel || labelSecret.MatchString(t.text)
}

func hidePasswords(m *meter.Meter, src string, literals Strings, labels bool) string {
	l, err := newLexer(m, src)
	if err != nil {
		return hidden
	}
	l.strings = literals
	var b []byte
	kept := 0                 // src[:kept] has been handled in b.
	after := false            // The previous token is PASSWORD.
	secret, name := false, "" // Whether the previous tokens are "secret =", and the text of the last one.
	for {
		var t token
		err := l.next(&t)
		switch {
		case err != nil && (after || labels):
			return meter.String(m.Write(m.Write(b, src[kept:t.start]), hidden))
		case (err != nil || t.kind == tokEOF) && kept == 0:
			return src
		case err != nil || t.kind == tokEOF:
			return meter.String(m.Write(b, src[kept:]))
		case t.kind == tokString && (after || embedsPassword(m, t.text)), labels && (secret || mayHoldSecret(t)):
			b = m.Write(m.Write(b, src[kept:t.start]), hidden)
			kept = t.end
		}
		after = t.text == "password" && t.kind != tokString
		secret, name = name == "secret" && t.kind == '=', t.text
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
