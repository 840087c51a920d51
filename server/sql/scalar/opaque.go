package scalar

import (
	"strings"

	"seqd/server/sql/pgtypes"
)

// These casts produce values of opaque types, which are stored as text (see pgtypes.IsOpaque).
func init() {
	fromInteger := func(a []Value) (Value, error) { return money(pgtypes.TextOf(pgtypes.Int8, a[0]) + ".00") }
	addAnySize(map[string]Func{"texttoxml": same})

	add(map[string]Func{
		"int4_cash": fromInteger,
		"int8_cash": fromInteger,
		"numeric_cash": func(a []Value) (Value, error) {
			rounded, err := Functions["numeric_round"]([]Value{a[0], pgtypes.NewInt(2)})
			if err != nil {
				return Value{}, err
			}
			return money(pgtypes.TextOf(pgtypes.Numeric, rounded))
		},
	})
}

// money formats a number that has two decimal places as PostgreSQL formats money in the C locale.
func money(number string) (Value, error) {
	if _, err := pgtypes.ParseText(pgtypes.Int8, strings.Replace(number, ".", "", 1)); err != nil {
		return Value{}, outOfRange("bigint")
	}

	digits, negative := strings.CutPrefix(number, "-")
	for i := len(digits) - len("000.00"); i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}

	if negative {
		return text("-$" + digits)
	}

	return text("$" + digits)
}
