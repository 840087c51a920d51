package pgtypes

import (
	"fmt"
	"unicode/utf8"
)

// NewChar returns a value of type "char". The value holds its text format, which is empty for the byte 0 and an
// octal escape for a byte above 127.
func NewChar(c byte) Value {
	switch {
	case c == 0:
		return NewText("")
	case c >= utf8.RuneSelf:
		return NewText(fmt.Sprintf(`\%03o`, c))
	}

	return NewText(string(rune(c)))
}

// Char returns the byte of a "char" value. For any other string, it returns the byte that the input function of
// "char" reads from the string.
func (v Value) Char() byte {
	switch s := v.Text(); {
	case s == "":
		return 0
	case len(s) == 4 && s[0] == '\\' && isOctal(s[1]) && isOctal(s[2]) && isOctal(s[3]):
		return (s[1]-'0')<<6 | (s[2]-'0')<<3 | (s[3] - '0')
	default:
		return s[0]
	}
}
