package pgtypes

import (
	"math/big"
	"strconv"
	"strings"

	"github.com/cockroachdb/apd/v3"
)

// parseInt parses an integer with the syntax of PostgreSQL 16 and later. That syntax allows the prefixes 0x, 0o and
// 0b, and underscores between digits.
func parseInt(s string, bits int, name string) (Value, error) {
	t := strings.Trim(s, spaces)
	if n, err := strconv.ParseInt(t, 10, bits); err == nil {
		return NewInt(n), nil
	}

	digits, base, rest := scanInteger(t)
	n, err := strconv.ParseInt(digits, base, bits)
	switch {
	case isRange(err): // PostgreSQL detects an overflow before it looks at the rest of the input.
		return Null(), outOfRange(name, s)
	case err != nil || rest != "":
		return Null(), invalidSyntax(name, s)
	}

	return NewInt(n), nil
}

// scanInteger reads the integer at the start of s. It returns the sign and the digits without the base prefix and
// underscores, the base, and the rest of s.
func scanInteger(s string) (digits string, base int, rest string) {
	var out []byte
	if s != "" && (s[0] == '-' || s[0] == '+') {
		out = append(out, s[0])
		s = s[1:]
	}

	base = 10
	if len(s) > 1 && s[0] == '0' {
		if i := strings.IndexByte("xXoObB", s[1]); i >= 0 {
			base = [...]int{16, 8, 2}[i/2]
			s = s[2:]
		}
	}

	for afterDigit := base != 10; s != ""; afterDigit = true {
		next := s
		if afterDigit {
			next = strings.TrimPrefix(s, "_")
		}
		if next == "" || digit(next[0]) >= uint64(base) {
			break
		}
		out = append(out, next[0])
		s = next[1:]
	}

	return string(out), base, s
}

// parseNonDecimal is like parseNumeric, for the result of scanInteger in base 2, 8 or 16.
func parseNonDecimal(digits string, base int) (d *apd.Decimal, syntax, overflow bool) {
	const maxBits = 4 * maxNumericWeight // A decimal digit holds fewer than 4 bits.
	if len(strings.TrimLeft(digits, "+-0")) > maxBits {
		return nil, true, true
	}

	n, ok := new(big.Int).SetString(digits, base)
	if !ok {
		return nil, false, false
	}
	if n.BitLen() > maxBits {
		return nil, true, true
	}

	d, err := NumericCheck(NumericFromBig(n, 0))
	return d, true, err != nil
}

// withoutSeparators removes each underscore that is between two decimal digits.
func withoutSeparators(s string) string {
	if !strings.Contains(s, "_") {
		return s
	}

	out := make([]byte, 0, len(s))
	for i := range len(s) {
		if s[i] != '_' || i == 0 || i == len(s)-1 || digit(s[i-1]) > 9 || digit(s[i+1]) > 9 {
			out = append(out, s[i])
		}
	}

	return string(out)
}
