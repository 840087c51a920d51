package connstring

import (
	"regexp"
	"slices"
	"strings"
)

// Hidden replaces a secret.
const Hidden = "xxxxx"

// These patterns match the password of a connection string. They take as much text as they can, because a malformed
// string does not show where its password ends. A URL that was treated as a path has only one slash after its scheme.
var (
	urlPassword       = regexp.MustCompile(`((?:://|postgres(?:ql)?:/)[^:/\s]*:).*@`)
	parameterPassword = regexp.MustCompile(`(?i)((?:^|[^\w-]|ssl|pg)password\s*=).+`)
)

// HasPassword reports whether text seems to be a connection string with a password.
func HasPassword(text string) bool {
	address, _, _ := strings.Cut(text, "?")
	return urlPassword.MatchString(address) || parameterPassword.MatchString(text) || Misplaced(text)
}

// Hide removes the passwords of connection strings from a text, such as an error that quotes an argument.
func Hide(text string) string {
	return urlPassword.ReplaceAllString(parameterPassword.ReplaceAllString(text, "${1}"+Hidden), "${1}"+Hidden+"@")
}

// truncatedPassword matches a URL that ends inside its password. A port is no password.
var truncatedPassword = regexp.MustCompile(`(://[^:/@\s"\[]*:)\d*[^\d/?@\s"][^@\s"]*("|$)`)

// HideInName is like Hide, for the name of a role or a database, or a message that quotes one. A name has at most 63
// bytes, so it can lack the end of the URL.
func HideInName(text string) string {
	if HasPassword(text) {
		text = Hide(text)
	}
	return truncatedPassword.ReplaceAllString(text, "${1}"+Hidden+"${2}")
}

var (
	// argumentPasswords match the passwords in an argument, also after a mistyped keyword or in a URL without a scheme.
	argumentPasswords = []*regexp.Regexp{
		regexp.MustCompile(`(?i)((?:pass?w\w*|pwd)[\s=:]+).+`),
		regexp.MustCompile(`(user=[^\s:;]*[:;]).+`),
		regexp.MustCompile(`(://[^:;]*[:;]).*@`),
		regexp.MustCompile(`(:)[^/].*@`),
	}
	// nextParameter matches the start of a parameter that ends the password before it.
	nextParameter = regexp.MustCompile(`[\s&](host|port|user|dbname|sslmode)=`)
)

// HideArguments is like Hide, but also removes the pieces of a password that the shell has split into several
// arguments, or that a parser has split at a comma.
func HideArguments(text string, args []string) string {
	var groups []string // An unquoted connection string ends at the next flag or URL.
	for i, arg := range args {
		if i == 0 || strings.HasPrefix(arg, "--") || strings.Contains(arg, "://") {
			groups = append(groups, arg)
		} else {
			groups[len(groups)-1] += " " + arg
		}
	}

	var s secrets
	for _, group := range groups {
		for _, part := range nextParameter.Split(group, -1) {
			for _, pattern := range argumentPasswords {
				if m := pattern.FindStringSubmatch(part); m != nil {
					s.add(strings.TrimSuffix(m[0][len(m[1]):], "@"))
				}
			}
		}
	}

	return s.hide(Hide(text))
}

// secrets holds texts that may be parts of a password.
type secrets struct{ whole, words []string }

// word matches the parts of a secret that quoting and escaping leave unchanged.
var word = regexp.MustCompile(`[\pL\pN]+`)

// leastPart is the length in bytes from which a part of a word is taken for a secret.
const leastPart = 4

func (s *secrets) add(texts ...string) {
	for _, text := range texts {
		if len(text) >= leastPart {
			s.whole = append(s.whole, text)
		}
		s.words = append(s.words, word.FindAllString(strings.ToLower(text), -1)...)
	}
}

// hide removes the secrets from a message. A server truncates a long name and may change its case, so hide also removes
// each word that begins or contains a word of a secret.
func (s secrets) hide(message string) string {
	if len(s.whole)+len(s.words) == 0 {
		return message
	}

	for _, text := range slices.SortedFunc(slices.Values(s.whole), func(a, b string) int { return len(b) - len(a) }) {
		message = strings.ReplaceAll(message, text, " \x00 ") // A later secret cannot match a part of this placeholder.
	}

	message = word.ReplaceAllStringFunc(message, func(w string) string {
		lower := strings.ToLower(w)
		for _, secret := range s.words {
			if lower == secret || (len(lower) >= leastPart && strings.HasPrefix(secret, lower)) ||
				(len(secret) >= leastPart && strings.Contains(lower, secret)) {
				return Hidden
			}
		}
		return w
	})

	return strings.ReplaceAll(message, " \x00 ", Hidden)
}
