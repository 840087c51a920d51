// Package locale interprets locale names. seqd has no locale data: it sorts all strings by code point, and a locale
// decides only whether case conversion and character classes cover ASCII or all of Unicode.
package locale

import (
	"errors"
	"regexp"
	"strings"
)

// Unicode is the locale that describes exactly how seqd behaves in every locale except C.
const Unicode = "C.UTF-8"

// Stored returns a name as the catalog stores it, which is "" for the C locale.
func Stored(name string) string {
	switch name {
	case "C", "POSIX":
		return ""
	case "PG_UNICODE_FAST": // A dump would write this name as LC_CTYPE, where it is invalid.
		return Unicode
	}

	return name
}

// Collate returns the LC_COLLATE that a database gets if it requests the given one. The second result is false if
// seqd does not have the requested sort order.
func Collate(name string) (stored string, supported bool) {
	name = Stored(name)
	if name == "" || Equal(name, Unicode) {
		return name, true
	}
	return "", false
}

// Ctype returns the LC_CTYPE that a database gets if it requests the given one. The second result is false if seqd
// does not have the requested case conversion.
func Ctype(name string) (stored string, supported bool) {
	if strings.HasPrefix(name, "tr_") || strings.HasPrefix(name, "az_") {
		return Unicode, false
	}
	return Stored(name), true
}

// Equal reports whether two names denote the same locale, as en_US.utf8 and en_US.UTF-8 do.
func Equal(a, b string) bool { return canonical(a) == canonical(b) }

// canonical removes the encoding UTF-8 from a name. C.UTF-8 becomes "c", and C becomes "", so they still differ.
func canonical(name string) string {
	return strings.ToLower(utf8Suffix.ReplaceAllString(Stored(name), "$1"))
}

var (
	utf8Suffix = regexp.MustCompile(`(?i)\.utf-?8(@|$)`)
	// libcName matches the form language_TERRITORY.encoding@modifier. Its group is the encoding with its dot.
	libcName = regexp.MustCompile(`^(?:C|[a-z]{2,3}_[A-Z]{2})(\.[\w-]+)?(?:@[a-z]+)?$`)
)

// Check returns an error if a name does not have the form of a C library's locale for UTF-8.
func Check(name string) error {
	switch m := libcName.FindStringSubmatch(name); {
	case name == "POSIX":
	case m == nil:
		return errors.New("invalid locale name; use C, C.UTF-8, or a name such as en_US.UTF-8")
	case m[1] != "" && !utf8Suffix.MatchString(m[1]):
		return errors.New("seqd supports only the encoding UTF-8; use a name such as en_US.UTF-8")
	}

	return nil
}
