package scalar

import (
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

func init() {
	addMetered(map[string]MeteredFunc{
		"bit_and": eachBit("AND", func(a, b byte) byte { return a & b }),
		"bit_or":  eachBit("OR", func(a, b byte) byte { return a | b }),
		"bitxor":  eachBit("XOR", func(a, b byte) byte { return '0' + (a ^ b) }),
		"bitnot": func(m *meter.Meter, a []Value) (Value, error) {
			s := a[0].Text()
			return text(fillBytes(m, len(s), func(i int) byte { return s[i] ^ 1 }))
		},
		"bitshiftleft": func(m *meter.Meter, a []Value) (Value, error) {
			return text(shiftBits(m, a[0].Text(), a[1].Int()))
		},
		"bitshiftright": func(m *meter.Meter, a []Value) (Value, error) {
			return text(shiftBits(m, a[0].Text(), -a[1].Int()))
		},
		"bitsetbit": setBit,
		"bitposition": func(m *meter.Meter, a []Value) (Value, error) {
			if a[0].Text() == "" {
				return integer(0)
			}
			return integer(m.Index(a[0].Text(), a[1].Text()) + 1)
		},
		"bitcat": func(m *meter.Meter, a []Value) (Value, error) { return text(m.Join(a[0].Text(), a[1].Text())) },
		"bitoverlay": func(m *meter.Meter, a []Value) (Value, error) {
			return overlay(m, a[0].Text(), a[1].Text(), a[2].Int(), a[3].Int())
		},
		"bitoverlay_no_len": func(m *meter.Meter, a []Value) (Value, error) {
			return overlay(m, a[0].Text(), a[1].Text(), a[2].Int(), int64(len(a[1].Text())))
		},
		"bit": func(m *meter.Meter, a []Value) (Value, error) {
			return fitBits(m, a[0].Text(), a[1].Int(), a[2].Bool())
		},
		"bitfromint4": func(m *meter.Meter, a []Value) (Value, error) {
			return text(bitsOf(m, a[0].Int(), a[1].Int()))
		},
		"bitfromint8": func(m *meter.Meter, a []Value) (Value, error) {
			return text(bitsOf(m, a[0].Int(), a[1].Int()))
		},
	})

	addAnySize(map[string]Func{
		"bitlength":      func(a []Value) (Value, error) { return integer(len(a[0].Text())) },
		"bitoctetlength": func(a []Value) (Value, error) { return integer((len(a[0].Text()) + 7) / 8) },
		"bit_bit_count":  func(a []Value) (Value, error) { return integer(strings.Count(a[0].Text(), "1")) },
		"bitgetbit":      getBit,
		"bitsubstr": func(a []Value) (Value, error) {
			return byteSubstr(a[0].Text(), a[1].Int(), a[2].Int(), true)
		},
		"bitsubstr_no_len": func(a []Value) (Value, error) { return byteSubstr(a[0].Text(), a[1].Int(), 0, false) },
		"varbit":           func(a []Value) (Value, error) { return cutBits(a[0].Text(), a[1].Int(), a[2].Bool()) },
		"bittoint4":        bitsToInt(32),
		"bittoint8":        bitsToInt(64),
	})
}

func eachBit(name string, f func(a, b byte) byte) MeteredFunc {
	return func(m *meter.Meter, a []Value) (Value, error) {
		x, y := a[0].Text(), a[1].Text()
		if len(x) != len(y) {
			return Value{}, sqlstate.Errorf(sqlstate.StringDataLengthMismatch,
				"cannot %s bit strings of different sizes", name)
		}
		return text(fillBytes(m, len(x), func(i int) byte { return f(x[i], y[i]) }))
	}
}

// shiftBits moves the bits to the left, or to the right if by is negative, and keeps the length.
func shiftBits(m *meter.Meter, s string, by int64) string {
	return fillBytes(m, len(s), func(i int) byte {
		if from := int64(i) + by; from >= 0 && from < int64(len(s)) {
			return s[from]
		}
		return '0'
	})
}

func checkBit(s string, at int64) error {
	if at < 0 || at >= int64(len(s)) {
		return sqlstate.Errorf(sqlstate.ArraySubscriptError, "bit index %d out of valid range (0..%d)", at, len(s)-1)
	}
	return nil
}

func getBit(a []Value) (Value, error) {
	s := a[0].Text()
	at := a[1].Int()
	if err := checkBit(s, at); err != nil {
		return Value{}, err
	}
	return integer(int(s[at] - '0'))
}

func setBit(m *meter.Meter, a []Value) (Value, error) {
	s := a[0].Text()
	at := a[1].Int()
	bit := a[2].Int()
	if err := checkBit(s, at); err != nil {
		return Value{}, err
	}
	if bit != 0 && bit != 1 {
		return Value{}, sqlstate.New(sqlstate.InvalidParameterValue, "new bit must be 0 or 1")
	}

	return text(m.Join(s[:at], "01"[bit:bit+1], s[at+1:]))
}

// fitBits implements the cast to bit(n). An explicit cast truncates, or pads with zeros on the right.
func fitBits(m *meter.Meter, s string, n int64, explicit bool) (Value, error) {
	if n <= 0 || n == int64(len(s)) {
		return text(s)
	}
	if !explicit {
		return Value{}, sqlstate.Errorf(sqlstate.StringDataLengthMismatch,
			"bit string length %d does not match type bit(%d)", len(s), n)
	}
	if n < int64(len(s)) {
		return text(s[:n])
	}

	return text(meter.String(m.Repeat(m.Write(nil, s), "0", int(n)-len(s))))
}

// cutBits is the cast to varbit(n).
func cutBits(s string, n int64, explicit bool) (Value, error) {
	if n <= 0 || n >= int64(len(s)) {
		return text(s)
	}
	if !explicit {
		return Value{}, sqlstate.Errorf(sqlstate.StringDataRightTruncation,
			"bit string too long for type bit varying(%d)", n)
	}

	return text(s[:n])
}

// bitsOf returns the lowest n bits of v, sign-extended if n is greater than 64.
func bitsOf(m *meter.Meter, v, n int64) string {
	out := meter.Reserve[byte](m, nil, int(max(n, 1)))[:max(n, 1)]
	for i := range out {
		m.Tick(1)
		out[i] = '0' + byte(v>>min(63, len(out)-1-i)&1)
	}
	return meter.String(out)
}

func bitsToInt(bits int) Func {
	return func(a []Value) (Value, error) {
		s := a[0].Text()
		if len(s) > bits {
			return Value{}, outOfRange(typeOfBits(bits))
		}

		n := int64(0)
		for i := range len(s) {
			n = n<<1 | int64(s[i]&1)
		}

		if bits == 32 {
			n = int64(int32(n))
		}

		return pgtypes.NewInt(n), nil
	}
}
