package scalar

import (
	"strings"
	"unicode/utf8"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

func init() { addMetered(map[string]MeteredFunc{"numeric_to_number": toNumber}) }

// toNumber implements to_number. The format specifies the positions and the maximum number of digits.
func toNumber(m *meter.Meter, a []Value) (Value, error) {
	if a[1].Text() == "" {
		return Value{}, nil
	}

	f, err := parseNumberFormat(m, a[1].Text())
	if err != nil {
		return Value{}, err
	}

	switch {
	case f.eeee:
		return Value{}, sqlstate.New(sqlstate.FeatureNotSupported, `"EEEE" not supported for input`)
	case f.roman:
		return Value{}, sqlstate.New(sqlstate.FeatureNotSupported, `"RN" not supported for input`)
	}

	r := numberReader{numberFormat: f, in: a[0].Text(), sign: ' '}
	r.read()

	v, err := pgtypes.ParseText(pgtypes.Numeric, m.Join(string(r.sign), strings.TrimSuffix(meter.String(r.out), ".")))
	if err != nil {
		return Value{}, err
	}

	typmod := pgtypes.MakeNumericTypmod(f.pre+f.multi+r.post, r.post)
	d, err := pgtypes.ApplyNumericTypmod(v.Numeric(), typmod)
	if err != nil || !f.isMulti {
		return numeric(d, err)
	}

	by, err := powerNumeric(m, pgtypes.NumericFromInt(10), pgtypes.NumericFromInt(int64(-f.multi)))
	if err != nil {
		return Value{}, err
	}

	return numeric(mulNumeric(d, by))
}

// numberReader takes the digits and the sign of a number out of a text.
type numberReader struct {
	*numberFormat
	in        string // what is left of the text
	sign      byte   // a space until a sign was read
	out       []byte // the digits and the decimal point
	pre, post int    // Number of digits read before and after the decimal point.
	point     bool   // the decimal point was read
}

func (r *numberReader) read() {
	for n := range r.nodes {
		if r.in == "" {
			return
		}

		switch n.key {
		case "": // Literal text skips one input character of any kind.
			_, size := utf8.DecodeRuneInString(r.in)
			r.skip(size)
		case "0", "9", ".", "D":
			r.part(n.key == "0" || n.key == "9")
			r.skip(1)
		case ",", "G":
			if !r.fill && r.in[0] == ',' {
				r.skip(1)
			}
		case "L":
			r.other(1)
		case "TH", "th":
			if !r.decimal {
				r.other(2)
			}
		case "MI":
			r.signOr("-")
		case "PL":
			r.signOr("+")
		case "SG":
			r.signOr("+-")
		}
	}
}

func (r *numberReader) skip(n int) { r.in = r.in[min(n, len(r.in)):] }

// other skips up to n characters that cannot belong to a number.
func (r *numberReader) other(n int) {
	for ; n > 0 && r.in != "" && !strings.Contains("0123456789.,+-", r.in[:1]); n-- {
		_, size := utf8.DecodeRuneInString(r.in)
		r.skip(size)
	}
}

// signOr consumes a sign if it is in signs, and otherwise skips a character.
func (r *numberReader) signOr(signs string) {
	if strings.Contains(signs, r.in[:1]) {
		r.sign = r.in[0]
		r.skip(1)
		return
	}
	r.other(1)
}

// part parses the input for a digit or the decimal point of the format, including a sign before or after it. The caller
// must skip the last character that part has read.
func (r *numberReader) part(digit bool) {
	if strings.HasPrefix(r.in, " ") {
		r.skip(1)
	}
	if digit && r.in != "" && r.sign == ' ' && r.pre+r.post == 0 {
		r.signBefore()
	}
	if r.in == "" {
		return
	}

	taken := false
	switch c := r.in[0]; {
	case c >= '0' && c <= '9':
		if r.point && r.post == r.numberFormat.post {
			return
		}

		r.out = meter.Append(r.m, r.out, c)
		if r.point {
			r.post++
		} else {
			r.pre++
		}

		taken = true

	case r.decimal && !r.point && c == '.':
		r.out = append(r.out, '.')
		r.point = true
		taken = true
	}

	if r.sign == ' ' && r.pre+r.post > 0 {
		r.signBehind(taken)
	}
}

func (r *numberReader) signBefore() {
	switch c := r.in[0]; {
	case r.lsign > 0: // S follows the number.
		if c != '-' && c != '+' {
			return
		}
		r.sign = c
	case c == '-' || c == '+':
		r.sign = c
	case c == '<' && r.bracket:
		r.sign = '-'
	default:
		return
	}

	r.skip(1)
}

// signBehind parses the trailing sign that the format S anchors to the last digit. For MI, PL and SG, it accepts a sign
// in place of a digit, because the number may be shorter than the format.
func (r *numberReader) signBehind(taken bool) {
	isSign := func(i int) bool { return i < len(r.in) && (r.in[i] == '-' || r.in[i] == '+') }
	switch {
	case r.lsign != 0 && taken:
		if isSign(1) {
			r.sign = r.in[1]
			r.skip(1)
		}
	case !taken && r.lsign == 0 && (r.plus || r.minus) && isSign(0):
		r.sign = r.in[0]
	}
}
