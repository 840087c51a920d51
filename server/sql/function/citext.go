package function

import (
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/scalar"
)

func init() {
	compare := func(result func(order int, a []Value) Value) Func {
		return func(s Session, c *Call, a []Value) (Value, error) {
			return result(pgtypes.CompareMetered(s.Meter(), c.Fn.Args[0], a[0], a[1]), a), nil
		}
	}

	extreme := func(sign int) Func {
		return compare(func(order int, a []Value) Value {
			if order*sign > 0 {
				return a[0]
			}
			return a[1]
		})
	}

	list := map[string]Func{
		"citext_cmp":     compare(func(order int, _ []Value) Value { return pgtypes.NewInt(int64(order)) }),
		"citext_smaller": extreme(-1),
		"citext_larger":  extreme(1),
	}
	for name, test := range scalar.Tests {
		list["citext_"+name] = compare(func(order int, _ []Value) Value { return pgtypes.NewBool(test(order)) })
	}

	registerAnySize(list)
}
