package parser

import (
	"math/big"
	"strconv"
	"strings"

	"seqd/protocol/sqlstate"
)

// maxLiteralBits limits a hexadecimal, octal or binary literal, because conversion to decimal takes more than linear
// time. Every larger number overflows the type numeric.
const maxLiteralBits = 440_000

// number scans a numeric literal with the syntax of PostgreSQL 16 and later. The token's text is always decimal and
// has no underscores. The input "1..2" is the three tokens 1, .. and 2.
func (l *lexer) number(t *token) *sqlstate.Error {
	if l.at(t.start) == '0' {
		switch lower(l.at(t.start + 1)) {
		case 'x':
			return l.prefixedInteger(t, 16, "hexadecimal")
		case 'o':
			return l.prefixedInteger(t, 8, "octal")
		case 'b':
			return l.prefixedInteger(t, 2, "binary")
		}
	}

	end := l.decimalEnd(t.start)
	integer := true
	if l.at(end) == '.' && (end == t.start || l.at(end+1) != '.') {
		end = l.decimalEnd(end + 1)
		integer = false
	}

	if lower(l.at(end)) == 'e' {
		exp := end + 1
		signed := l.at(exp) == '+' || l.at(exp) == '-'
		if signed {
			exp++
		}

		if isDigit(l.at(exp)) {
			end = l.decimalEnd(exp)
			integer = false
		} else if signed {
			return l.errorAt("trailing junk after numeric literal", t.start, exp)
		}
	}

	if isIdentStart(l.at(end)) {
		return l.errorAt("trailing junk after numeric literal", t.start, l.identEnd(end))
	}

	t.setNumber(strings.ReplaceAll(l.src[t.start:end], "_", ""), end, integer)
	return nil
}

// prefixedInteger scans an integer that starts with 0x, 0o or 0b.
func (l *lexer) prefixedInteger(t *token, base int, name string) *sqlstate.Error {
	first := t.start + 2
	end := l.digitsEnd(first, base)
	if word := l.identEnd(first); end == first && (word == first || l.src[first:word] == "_") {
		return l.errorAt("invalid "+name+" integer", t.start, word)
	} else if word > end {
		return l.errorAt("trailing junk after numeric literal", t.start, word)
	}

	var n big.Int
	digits := strings.TrimLeft(strings.ReplaceAll(l.src[first:end], "_", ""), "0")
	if len(digits) <= maxLiteralBits {
		n.SetString("0"+digits, base)
	}
	if len(digits) > maxLiteralBits || n.BitLen() > maxLiteralBits {
		return sqlstate.New(sqlstate.NumericValueOutOfRange, "value overflows numeric format").At(int(t.pos))
	}

	t.setNumber(n.String(), end, true)
	return nil
}

// decimalEnd is like digitsEnd for decimal digits, but does not accept an underscore before the first digit.
func (l *lexer) decimalEnd(off int) int {
	if !isDigit(l.at(off)) {
		return off
	}
	return l.digitsEnd(off, 10)
}

// digitsEnd returns the offset after the digits that start at off. One underscore may precede each digit.
func (l *lexer) digitsEnd(off, base int) int {
	for {
		l.meter.Tick(2)
		next := off
		if l.at(next) == '_' {
			next++
		}
		if strings.IndexByte("0123456789abcdef"[:base], lower(l.at(next))) < 0 {
			return off
		}

		off = next + 1
	}
}

// setNumber makes t a tokInt if the decimal text is an integer that fits int4, and otherwise a tokFloat.
func (t *token) setNumber(text string, end int, integer bool) {
	t.end = end
	t.text = text
	t.kind = tokFloat
	if !integer {
		return
	}

	if n, err := strconv.ParseInt(text, 10, 32); err == nil {
		t.kind = tokInt
		if text[0] == '0' && len(text) > 1 {
			t.text = strconv.FormatInt(n, 10)
		}
	}
}
