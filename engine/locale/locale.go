// Package locale interprets locale names. seqd has no locale data: it sorts all strings by code point, and a locale
// decides only whether case conversion and character classes cover ASCII or all of Unicode.
package locale

import "regexp"

// Unicode is the locale that describes exactly how seqd behaves in every locale except C.
const Unicode = "C.UTF-8"

// Stored returns a name as the catalog stores it, which is "" for the C locale.
func Stored(name string) string {
	if name == "C" || name == "POSIX" {
		return ""
	}
	return name
}

// unicodeName matches the spellings of Unicode.
var unicodeName = regexp.MustCompile(`^C\.(?i:utf-?8)$`)

// HasOrder reports whether seqd sorts strings as a locale of the C library does.
func HasOrder(name string) bool { return Stored(name) == "" || unicodeName.MatchString(name) }

// turkicName matches the locales for Turkish and Azerbaijani, as the C library, Windows and BCP 47 name them.
var turkicName = regexp.MustCompile(`^(?i:(?:tr|az)(?:$|[-_.@])|turkish|azeri|azerbaijani)`)

// HasCase reports whether seqd converts case as a locale does. Turkish and Azerbaijani have their own rules for the
// letter i, and PG_UNICODE_FAST can convert one letter to several, such as ß to SS.
//
// The result must be true for every LC_CTYPE that an existing database can have, so that its dump loads.
func HasCase(name string) bool { return !turkicName.MatchString(name) && name != "PG_UNICODE_FAST" }
