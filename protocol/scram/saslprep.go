package scram

import (
	"strings"

	"github.com/xdg-go/stringprep"
)

// The steps of SASLprep (RFC 4013), as implemented by PostgreSQL's pg_saslprep.
var (
	prohibited = stringprep.Profile{
		CheckBiDi: true,
		Prohibits: []stringprep.Set{
			stringprep.TableA1, stringprep.TableC1_2, stringprep.TableC2_1, stringprep.TableC2_2,
			stringprep.TableC3, stringprep.TableC4,
			stringprep.TableC5, stringprep.TableC6, stringprep.TableC7, stringprep.TableC8, stringprep.TableC9,
		},
	}
	normalized = stringprep.Profile{Normalize: true}
)

// softHyphen is the Mongolian soft hyphen. It is in table B.1 of RFC 3454, but is missing from the library's copy
// of the table.
const softHyphen = '\u1806'

// prepare normalizes a password before keys are derived from it. The rules must match PostgreSQL's exactly, because
// libpq applies them on the client. They differ from stringprep.SASLprep in three ways:
//   - A zero-width space (U+200B) maps to a space.
//   - Prohibited characters are checked before normalization.
//   - A password that maps to the empty string is prohibited.
//
// A password that is prohibited or is not valid UTF-8 is used unchanged.
func prepare(password string) string {
	if isASCII(password) {
		return password
	}

	mapped := strings.Map(func(r rune) rune {
		if stringprep.TableC1_2.Contains(r) {
			return ' '
		}
		if _, nothing := stringprep.TableB1.Map(r); nothing || r == softHyphen {
			return -1
		}
		return r
	}, password)
	if _, err := prohibited.Prepare(mapped); err != nil || mapped == "" {
		return password
	}

	result, err := normalized.Prepare(mapped)
	if err != nil {
		return password
	}

	return result
}

func isASCII(s string) bool {
	return strings.IndexFunc(s, func(r rune) bool { return r >= 0x80 }) < 0
}

// prepareLegacy normalizes a password as seqd 0.1.0 did. For a few rare passwords, the result differs from the
// current normalization, and verifiers that 0.1.0 created for them must keep working.
func prepareLegacy(password string) string {
	if prepared, err := stringprep.SASLprep.Prepare(password); err == nil {
		return prepared
	}
	return password
}
