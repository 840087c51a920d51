package parser

import (
	"regexp"
	"slices"
	"strings"

	"seqd/server/sql/meter"
)

// hidden is the replacement for a password.
const hidden = "'***'"

// HidePasswords redacts the passwords in a query message, so that the message can be shown to other users. It removes
// what follows the word PASSWORD, literals and comments that contain code with a password or a connection string, and
// text that cannot be tokenized and may contain one. In a message that may set the secret of a shuffled sequence, it
// also redacts the tokens that may contain that secret.
//
// Whether a backslash escapes a following quote depends on the sender's settings. If that affects the result, all
// text after the first of the secretWords is removed.
func HidePasswords(src string) string { return HidePasswordsMetered(nil, src) }

// HidePasswordsMetered is HidePasswords for a message that may be large.
func HidePasswordsMetered(m *meter.Meter, src string) string {
	labels := maySetSecret(m, src)
	if !labels && !mentionsPassword(m, src) {
		return src
	}

	shown := hidePasswords(m, src, Strings{}, labels)
	if strings.Contains(src, `\'`) && hidePasswords(m, src, Strings{Escapes: true}, labels) != shown {
		_, end := firstSecretWord(m, src)
		return m.Join(src[:end], " ", hidden)
	}

	return shown
}

// mentionsPassword is a cheap test that is true for every text with a password.
func mentionsPassword(m *meter.Meter, text string) bool {
	return indexFold(m, text, "password") >= 0 || indexFold(m, text, "://") >= 0
}

// maySetSecret reports whether a text may set the secret of a shuffled sequence.
func maySetSecret(m *meter.Meter, src string) bool {
	has := func(word string) bool { return indexFold(m, src, word) >= 0 }
	if has("security") && has("label") {
		return true
	}

	return has("sequence") &&
		(has("secret") || has("shuffled") || (len(src) <= maxLabel && optionList.MatchString(src)))
}

// optionList matches the start of a sequence's options, among which a secret can have a misspelled name.
var optionList = regexp.MustCompile(`(?i)\b(set|with)\s*\(`)

// secretWords are the words that precede a password or a secret.
var secretWords = []string{"password", "security", "shuffled", "secret", "://"}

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
	var b []byte
	kept := 0 // src[:kept] has been handled in b.
	findSecrets(m, src, literals, labels, func(t token) {
		b = m.Write(m.Write(b, src[kept:t.start]), hidden)
		kept = t.end
	})

	if b == nil {
		return src
	}

	return meter.String(m.Write(b, src[kept:]))
}

// findSecrets calls found for each part of src that must be hidden, in order. A part that is not a token has only its
// offsets set.
func findSecrets(m *meter.Meter, src string, literals Strings, labels bool, found func(token)) {
	l, err := newLexer(m, src)
	if err != nil {
		found(token{end: len(src)})
		return
	}

	l.strings = literals

	f := secretFinder{meter: m, src: src, labels: labels}
	for {
		var t token
		err := l.next(&t)
		if err != nil {
			t.start = l.off
		}

		if comments := src[f.last.end:t.start]; commentHoldsPassword(m, comments) {
			found(token{start: f.last.end, end: t.start})
		}

		switch {
		case err != nil && f.restMayBeSecret(src[t.start:]):
			found(token{start: t.start, end: len(src)})
			return
		case err != nil, t.kind == tokEOF:
			return
		case f.next(t):
			found(t)
		}
	}
}

// commentHoldsPassword is HoldsPassword for the text between two tokens. Unlike a literal, that text is never continued
// elsewhere, so it may end with the word PASSWORD.
func commentHoldsPassword(m *meter.Meter, text string) bool {
	return len(text) > len("://a:b@") && HoldsPassword(m, m.Join(text, "."))
}

// secretFinder decides which tokens are secret. A statement that is shown has often failed, so it assumes no
// valid syntax.
type secretFinder struct {
	meter  *meter.Meter
	src    string
	labels bool // The text may set the secret of a sequence.

	last          token
	afterPassword bool // The last token is the word PASSWORD, or the last tokens begin an assignment to such a setting.
	afterSetting  bool // The last token ends a qualified name such as app.db_password.
	afterSecret   bool // The last tokens are "secret =".
	afterCode     bool // The last token is a literal that ends where a password begins.
	inRole        bool // The statement is CREATE ROLE or ALTER ROLE.
	inValue       bool // The tokens are a role's password, which may have the wrong quotes or none.
	inArguments   bool // The statement has a literal with code, into which its other literals may be inserted.
}

// afterRolePassword lists the words that can follow PASSWORD, or its value, in a valid statement about a role.
var afterRolePassword = strings.Fields(
	`admin bypassrls connection createdb createrole encrypted in inherit login nobypassrls
	nocreatedb nocreaterole noinherit nologin noreplication nosuperuser null password rename replication reset role set superuser
	sysid user valid with`)

// restMayBeSecret reports whether the text that the lexer has rejected may contain a secret.
func (f *secretFinder) restMayBeSecret(rest string) bool {
	expected := f.inValue || f.inArguments || f.afterPassword || f.labels
	return expected || indexFold(f.meter, rest, "password") >= 0 || HoldsPassword(f.meter, rest)
}

// next reports whether the next token is secret.
func (f *secretFinder) next(t token) bool {
	word := t.text
	if t.kind == tokString || f.src[t.start] == '"' {
		word = ""
	}

	literal := t.kind == tokString
	adjacent := t.start == f.last.end
	switch {
	case t.kind == ';':
		f.inRole = false
		f.inValue = false
		f.inArguments = false
	case f.afterCode && adjacent: // An earlier quote is missing, so the password is outside of the literals.
		f.inValue = true
	case !f.inValue:
	case slices.Contains(afterRolePassword, word), f.last.kind == tokString && !literal && !adjacent:
		f.inValue = false
	}

	code := literal && HoldsPassword(f.meter, t.text)
	secret := code || f.inValue || (literal && (f.afterPassword || f.inArguments)) ||
		(f.labels && (f.afterSecret || mayHoldSecret(t)))

	definesObject := f.last.text == "create" || f.last.text == "alter"
	f.inRole = f.inRole || (definesObject && (word == "role" || word == "user" || word == "group"))
	f.inValue = f.inValue || (f.inRole && word == "password")
	f.inArguments = f.inArguments || code
	f.afterPassword = (t.text == "password" && !literal) || (f.afterSetting && (t.kind == '=' || word == "to"))
	f.afterSetting = f.last.kind == '.' && strings.HasSuffix(t.text, "password")
	f.afterSecret = f.last.text == "secret" && t.kind == '='
	f.afterCode = code && endsWithPassword.MatchString(t.text[max(0, len(t.text)-64):])
	f.last = t

	return secret
}

const (
	// quotedPassword matches the word PASSWORD before a literal, or before a placeholder of format().
	quotedPassword = `(?:^|[^\w'"])password(?:\s|/\*.*?\*/)*(?:(?:[en]|u&)?'|\$(?:[a-z_]\w*)?\$|%[\d$]*[ls]\b)`
	// rolePassword matches a statement about a role up to the word PASSWORD, whatever follows.
	rolePassword = `\b(?:create|alter)\s+(?:role|user|group)\s[^;]*?\bpassword\b`
	// connectionPassword matches a connection string with a password.
	connectionPassword = `://[^:/@\s]*:[^/\s]+@|[?&]password=|\b(?:host|hostaddr|dbname|user)\s*=.*password\s*=|password\s*=.*\b(?:host|hostaddr|dbname|user)\s*=`
)

var (
	endsWithPassword = regexp.MustCompile(`(?i)\bpassword\s*e?$`)
	embeddedPassword = regexp.MustCompile(`(?is)` + quotedPassword + `|` + rolePassword + `|\bpassword\s*$`)
	connectionString = regexp.MustCompile(`(?i)` + connectionPassword)
)

// HoldsPassword reports whether a value looks like a connection string with a password, or like code that sets one,
// such as the body of a DO block.
func HoldsPassword(m *meter.Meter, value string) bool {
	if !mentionsPassword(m, value) {
		return false
	}

	has := func(word string) bool { return indexFold(m, value, word) >= 0 }
	code := has("password") && (has("role") || has("user") || has("group"))
	if len(value) > maxLabel {
		return code || has("password=") || has("postgres://") || has("postgresql://")
	}

	return (code && embeddedPassword.MatchString(value)) || connectionString.MatchString(value)
}

// indexFold returns the index of an ASCII word in s, ignoring case, or -1 if s does not contain it.
func indexFold(m *meter.Meter, s, word string) int {
	for i := 0; i+len(word) <= len(s); i++ {
		m.Tick(1)
		if s[i]|0x20 == word[0]|0x20 && strings.EqualFold(s[i:i+len(word)], word) {
			return i
		}
	}

	return -1
}
