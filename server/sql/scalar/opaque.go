package scalar

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

// These casts produce values of opaque types, which are stored as text (see pgtypes.IsOpaque).
func init() {
	add(map[string]Func{
		"int4_cash":    moneyFrom(pgtypes.Int4),
		"int8_cash":    moneyFrom(pgtypes.Int8),
		"numeric_cash": moneyFrom(pgtypes.Numeric),
	})
}

// moneyFrom returns the cast from a numeric type to money.
func moneyFrom(typ pgtypes.OID) Func {
	return func(a []Value) (Value, error) {
		number := pgtypes.TextOf(typ, a[0])
		switch number {
		case "NaN":
			return Value{}, sqlstate.New(sqlstate.FeatureNotSupported, "cannot convert NaN to bigint")
		case "Infinity", "-Infinity":
			return Value{}, sqlstate.New(sqlstate.FeatureNotSupported, "cannot convert infinity to bigint")
		}

		v, err := pgtypes.ParseText(pgtypes.Money, number)
		if err != nil {
			return Value{}, outOfRange("bigint")
		}

		return v, nil
	}
}
