package scalar

import (
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"

	"github.com/cockroachdb/apd/v3"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

func init() {
	number := func(bits int) MeteredFunc {
		return func(m *meter.Meter, a []Value) (Value, error) { return formatInteger(m, a[0].Int(), a[1].Text(), bits) }
	}

	float := func(bits int) MeteredFunc {
		return func(m *meter.Meter, a []Value) (Value, error) { return formatFloat(m, a[0].Float(), a[1].Text(), bits) }
	}

	addMetered(map[string]MeteredFunc{
		"int4_to_char": number(32), "int8_to_char": number(64),
		"numeric_to_char": func(m *meter.Meter, a []Value) (Value, error) {
			return formatNumber(m, a[0].Numeric(), a[1].Text(), nil)
		},
		"float4_to_char": float(32), "float8_to_char": float(64),
	})
}

var numberKeys = strings.Fields(
	", . 0 9 B C D EEEE FM G L MI PL PR RN SG SP S TH V b c d eeee fm g l mi pl pr rn sg sp s th v")

// numberFormat holds the properties of a whole number format (NUMDesc).
type numberFormat struct {
	m                                         *meter.Meter
	text                                      string
	pre, post, multi                          int
	zeroStart, zeroEnd                        int
	lsign                                     int // Position of the sign S: -1 before the number, 1 after it.
	preSign                                   int
	decimal, zero, fill, plus, minus, bracket bool
	roman, isMulti, eeee, blank               bool
}

func formatError(format string, args ...any) error {
	return sqlstate.Errorf(sqlstate.SyntaxError, format, args...)
}

// nodes yields the parts of the format. Keywords are in upper case, unless their case affects the output.
func (f *numberFormat) nodes(yield func(formatNode) bool) {
	parseFormat(f.m, f.text, numberKeys, false)(func(n formatNode) bool {
		if n.key != "th" && n.key != "rn" {
			n.key = strings.ToUpper(n.key)
		}
		return yield(n)
	})
}

func parseNumberFormat(m *meter.Meter, s string) (*numberFormat, error) {
	f := &numberFormat{m: m, text: s}
	for n := range f.nodes {
		if n.key == "" {
			continue
		}
		if f.eeee && n.key != "EEEE" {
			return nil, formatError(`"EEEE" must be the last pattern used`)
		}
		if err := f.take(n.key); err != nil {
			return nil, err
		}
	}

	if digits := f.post + f.multi; digits > meter.MaxUnmetered { // Rounding to that many digits cannot be interrupted.
		return nil, meter.TooLong("fractional part of the number format", digits)
	}

	return f, nil
}

// take updates the format's properties for one keyword. It rejects invalid combinations of keywords (NUMDesc_prepare).
func (f *numberFormat) take(key string) error {
	switch key {
	case "9", "0":
		return f.digit(key)
	case "B":
		f.blank = f.blank || (f.pre == 0 && f.post == 0 && !f.zero)
	case "D", ".":
		switch {
		case f.decimal:
			return formatError("multiple decimal points")
		case f.isMulti:
			return formatError(`cannot use "V" and decimal point together`)
		}
		f.decimal = true
	case "FM":
		f.fill = true
	case "S":
		switch {
		case f.lsign != 0:
			return formatError(`cannot use "S" twice`)
		case f.plus || f.minus || f.bracket:
			return formatError(`cannot use "S" and "PL"/"MI"/"SG"/"PR" together`)
		case !f.decimal:
			f.lsign = -1
			f.preSign = f.pre
		default:
			f.lsign = 1
		}
	case "MI", "PL", "SG":
		if f.lsign != 0 {
			return formatError(`cannot use "S" and "%s" together`, key)
		}
		f.minus = f.minus || key != "PL"
		f.plus = f.plus || key != "MI"
	case "PR":
		if f.lsign != 0 || f.plus || f.minus {
			return formatError(`cannot use "PR" and "S"/"PL"/"MI"/"SG" together`)
		}
		f.bracket = true
	case "RN", "rn":
		f.roman = true
	case "V":
		if f.decimal {
			return formatError(`cannot use "V" and decimal point together`)
		}
		f.isMulti = true
	case "EEEE":
		if f.eeee {
			return formatError(`cannot use "EEEE" twice`)
		}
		if f.blank || f.fill || f.lsign != 0 || f.bracket || f.minus || f.plus || f.roman || f.isMulti {
			return sqlstate.New(sqlstate.SyntaxError, `"EEEE" is incompatible with other formats`).
				WithDetail(`"EEEE" may only be used together with digit and decimal point patterns.`)
		}
		f.eeee = true
	}

	return nil
}

func (f *numberFormat) digit(key string) error {
	if f.bracket {
		return formatError(`"%s" must be ahead of "PR"`, key)
	}
	if key == "9" && f.isMulti {
		f.multi++
		return nil
	}
	if key == "0" && !f.zero && !f.decimal {
		f.zero = true
		f.zeroStart = f.pre + 1
	}

	if f.decimal {
		f.post++
	} else {
		f.pre++
	}

	if key == "0" {
		f.zeroEnd = f.pre + f.post
	}

	return nil
}

// formatInteger is to_char of an integer, whose type must hold the result of the pattern V.
func formatInteger(m *meter.Meter, n int64, format string, bits int) (Value, error) {
	f, err := parseNumberFormat(m, format)
	if err != nil {
		return Value{}, err
	}
	if f.eeee && bits == 32 { // PostgreSQL rounds an integer like a float, and a bigint like a numeric.
		return formatFloat(m, float64(n), format, 64)
	}

	if f.multi > 0 && !f.roman {
		factor := pgtypes.Pow10(min(f.multi, 20))
		product := new(big.Int).Mul(big.NewInt(n), factor)
		if factor.BitLen() >= bits || !product.IsInt64() ||
			(bits == 32 && product.Int64() != int64(int32(product.Int64()))) {
			return Value{}, outOfRange(map[int]string{32: "integer", 64: "bigint"}[bits])
		}
	}

	return formatNumber(m, pgtypes.NumericFromInt(n), format, nil)
}

// maxFloatPlaces is the precision after which PostgreSQL's printf writes only zeros.
const maxFloatPlaces = 350

// formatFloat is to_char of a float: digits beyond its precision are not shown.
func formatFloat(m *meter.Meter, x float64, format string, bits int) (Value, error) {
	limit := 15
	if bits == 32 {
		limit = 6
	}

	return formatNumber(m, nil, format, func(f *numberFormat) string {
		x := x
		if f.isMulti {
			x *= math.Pow10(f.multi)
		}
		if bits == 32 {
			x = float64(float32(x))
		}

		special := math.IsNaN(x) || math.IsInf(x, 0)
		switch {
		case f.eeee && special:
			return f.overflow(" ", f.post+4)
		case f.eeee:
			places := min(f.post, maxFloatPlaces)
			return strings.Replace(strconv.FormatFloat(x, 'e', places, 64), "e",
				strings.Repeat("0", f.post-places)+"e", 1)
		}

		write := func(x float64, places int) string {
			return strings.Replace(strings.TrimPrefix(strconv.FormatFloat(x, 'f', places, 64), "+"),
				"Inf", "Infinity", 1)
		}

		whole := len(write(math.Abs(x), 0))
		if whole >= limit {
			f.post = 0
		} else if whole+f.post > limit {
			f.post = limit - whole
		}

		return write(x, f.post)
	})
}

// formatNumber implements to_char for a number. If d is nil, the function text provides the digits.
func formatNumber(m *meter.Meter, d *apd.Decimal, format string, text func(*numberFormat) string) (Value, error) {
	f, err := parseNumberFormat(m, format)
	if err != nil {
		return Value{}, err
	}

	var digits string
	special := d != nil && d.Form != apd.Finite
	switch {
	case f.roman:
		n, err := romanValue(d, text)
		if err != nil {
			return Value{}, err
		}
		return pgtypes.NewText(f.write(roman(n), 0, '+')), nil
	case f.eeee:
		return pgtypes.NewText(f.scientific(d, text)), nil
	case d == nil:
		digits = text(f)
		if f.isMulti {
			f.pre += f.multi
		}
	case special:
		digits = pgtypes.TextOf(pgtypes.Numeric, pgtypes.NewNumeric(d))
		if f.isMulti {
			f.pre += f.multi
		}
	default:
		if f.isMulti {
			scale := pgtypes.NumericScale(d)
			d = pgtypes.NumericFromBig(new(big.Int).Mul(pgtypes.NumericBig(d), pgtypes.Pow10(f.multi)), scale)
			f.pre += f.multi
		}
		digits = pgtypes.TextOf(pgtypes.Numeric, pgtypes.NewNumeric(pgtypes.NumericRound(d, f.post)))
	}

	sign := byte('+')
	if digits[0] == '-' {
		sign = '-'
		digits = digits[1:]
	}

	whole, _, _ := strings.Cut(digits, ".")
	spaces := 0
	if len(whole) < f.pre {
		spaces = f.pre - len(whole)
	} else if len(whole) > f.pre {
		digits = f.overflow("", f.post)
	}

	return pgtypes.NewText(f.write(digits, spaces, sign)), nil
}

// romanValue returns the integer that the pattern RN writes. The arguments are those of formatNumber.
func romanValue(d *apd.Decimal, text func(*numberFormat) string) (int64, error) {
	switch {
	case d == nil:
		n, _ := strconv.ParseInt(text(&numberFormat{}), 10, 64) // A number that cannot be parsed has no numeral either.
		return n, nil
	case d.Form == apd.Infinite:
		return 0, sqlstate.New(sqlstate.FeatureNotSupported, "cannot convert infinity to integer")
	case d.Form != apd.Finite:
		return 0, sqlstate.New(sqlstate.FeatureNotSupported, "cannot convert NaN to integer")
	}

	n := pgtypes.NumericBig(pgtypes.NumericRound(d, 0))
	if !n.IsInt64() || n.Int64() != int64(int32(n.Int64())) {
		return 0, outOfRange("integer")
	}

	return n.Int64(), nil
}

// overflow returns the text for a number that does not fit, with the given number of places after the decimal point.
func (f *numberFormat) overflow(prefix string, places int) string {
	return meter.String(f.m.Repeat(f.m.Write(f.m.Repeat([]byte(prefix), "#", f.pre), "."), "#", places))
}

func (f *numberFormat) scientific(d *apd.Decimal, text func(*numberFormat) string) string {
	var s string
	switch {
	case d == nil:
		s = text(f)
	case d.Form != apd.Finite:
		return f.overflow(" ", f.post+4)
	case d.IsZero():
		s = strconv.FormatFloat(0, 'e', f.post, 64)
	default:
		// The exponent is chosen before rounding, so the significand can become 10 (get_str_from_var_sci).
		scale := int(d.NumDigits()) - 1
		significand := pgtypes.NumericRound(pgtypes.NumericFromBig(pgtypes.NumericBig(d), scale), f.post)
		s = fmt.Sprintf("%se%+03d", significand.Text('f'), scale-pgtypes.NumericScale(d))
	}

	if s[0] != '-' && s[0] != ' ' {
		s = " " + s
	}

	return s
}
