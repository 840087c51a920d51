package pgtypes

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"seqd/protocol/sqlstate"
)

// A range or a multirange is stored as its canonical text in the default style. It is decoded again only to send
// it in binary format or in another style.

// rangeType describes a built-in range or multirange type.
type rangeType struct {
	subtype OID
	multi   bool
}

// rangeTypeOf returns the description of a range or multirange type. For other types, its subtype is 0.
func rangeTypeOf(typ OID) rangeType {
	switch typ {
	case 3904, 4451:
		return rangeType{Int4, typ == 4451}
	case 3926, 4536:
		return rangeType{Int8, typ == 4536}
	case 3906, 4532:
		return rangeType{Numeric, typ == 4532}
	case 3908, 4533:
		return rangeType{Timestamp, typ == 4533}
	case 3910, 4534:
		return rangeType{Timestamptz, typ == 4534}
	case 3912, 4535:
		return rangeType{Date, typ == 4535}
	}

	return rangeType{}
}

// isDateTimeRange reports whether the text of a range or multirange type depends on DateStyle or TimeZone.
func isDateTimeRange(typ OID) bool {
	subtype := rangeTypeOf(typ).subtype
	return subtype == Date || subtype == Timestamp || subtype == Timestamptz
}

// bound is one end of a range. Its value is NULL if the range is unbounded at that end.
type bound struct {
	value     Value
	inclusive bool
}

// bounds contains the lower and the upper bound of a range. A range is represented as a list of at most one of
// these, and a multirange as a list of any length. The list of an empty range has no elements.
type bounds [2]bound

// The indexes in bounds.
const lower, upper = 0, 1

// canonical checks a range and returns its canonical form. In a range of integers or dates, the lower bound becomes
// inclusive and the upper bound exclusive.
func (t rangeType) canonical(r bounds) ([]bounds, error) {
	isEmpty := func(order int) bool { return order > 0 || (order == 0 && !(r[lower].inclusive && r[upper].inclusive)) }
	switch order := t.gap(r[upper], r[lower]); {
	case order > 0:
		return nil, sqlstate.New("22000", "range lower bound must be less than or equal to range upper bound")
	case isEmpty(order):
		return nil, nil
	}

	for i := range r {
		b := &r[i]
		if b.value.IsNull() {
			b.inclusive = false
		} else if b.inclusive == (i == upper) && t.hasSuccessor(b.value) {
			if err := t.checkSuccessor(b.value); err != nil {
				return nil, err
			}
			*b = bound{NewInt(b.value.num + 1), i == lower}
		}
	}

	if isEmpty(t.gap(r[upper], r[lower])) {
		return nil, nil
	}

	return []bounds{r}, nil
}

func (t rangeType) hasSuccessor(v Value) bool {
	return t.subtype == Int4 || t.subtype == Int8 ||
		(t.subtype == Date && v.num != DateNegInfinity && v.num != DateInfinity)
}

func (t rangeType) checkSuccessor(v Value) error {
	switch {
	case t.subtype == Int4 && v.num == math.MaxInt32, t.subtype == Int8 && v.num == math.MaxInt64:
		return sqlstate.Errorf(sqlstate.NumericValueOutOfRange, "%s out of range", Format(t.subtype))
	case t.subtype == Date && TextOf(Date, v) == "5874897-12-31":
		return sqlstate.New(sqlstate.DatetimeFieldOverflow, "date out of range")
	}

	return nil
}

// gap returns a positive number if the value of a lower bound is above that of an upper bound, and 0 if they are
// equal.
func (t rangeType) gap(up, low bound) int {
	if up.value.IsNull() || low.value.IsNull() {
		return -1
	}
	return Compare(t.subtype, low.value, up.value)
}

// compareBounds compares two lower bounds or two upper bounds.
func (t rangeType) compareBounds(side int, a, b bound) int {
	flag := func(set bool) int { return int(NewBool(set).num) }
	outward := 2*side - 1
	if a.value.IsNull() || b.value.IsNull() {
		return outward * (flag(a.value.IsNull()) - flag(b.value.IsNull()))
	}
	return cmp.Or(Compare(t.subtype, a.value, b.value), outward*(flag(a.inclusive)-flag(b.inclusive)))
}

// value sorts canonical ranges, merges those that overlap or are adjacent, and returns the stored form. If
// bounds are equal, such as 1 and 1.0, it keeps the later one.
func (t rangeType) value(ranges []bounds) Value {
	slices.SortStableFunc(ranges, func(a, b bounds) int {
		return cmp.Or(t.compareBounds(lower, a[lower], b[lower]), t.compareBounds(upper, a[upper], b[upper]))
	})

	var merged []bounds
	for _, r := range ranges {
		if len(merged) > 0 {
			last := &merged[len(merged)-1][upper]
			if gap := t.gap(*last, r[lower]); gap < 0 || (gap == 0 && (last.inclusive || r[lower].inclusive)) {
				if first := &merged[len(merged)-1][lower]; t.compareBounds(lower, r[lower], *first) == 0 {
					*first = r[lower]
				}
				if t.compareBounds(upper, r[upper], *last) >= 0 {
					*last = r[upper]
				}
				continue
			}
		}

		merged = append(merged, r)
	}

	return NewBytes(t.appendText(Default, nil, merged))
}

// The flags of the binary format. Those of the upper bound are twice those of the lower bound.
const (
	rangeEmpty     = 1
	lowerInclusive = 2
	lowerUnbounded = 8
)

// appendBinary converts the stored form to the binary format.
func (t rangeType) appendBinary(dst []byte, stored string) ([]byte, error) {
	ranges, err := t.parse(Default, stored)
	switch {
	case err != nil:
		return nil, err
	case t.multi:
		dst = binary.BigEndian.AppendUint32(dst, uint32(len(ranges)))
	case len(ranges) == 0:
		return append(dst, rangeEmpty), nil
	}

	for _, r := range ranges {
		data := []byte{0}
		for i, b := range r {
			if b.inclusive {
				data[0] |= lowerInclusive << i
			}
			if b.value.IsNull() {
				data[0] |= lowerUnbounded << i
			} else if data, err = appendSized(data, t.subtype, b.value, encoderFor(nil, nil)); err != nil {
				return nil, err
			}
		}

		if t.multi {
			dst = binary.BigEndian.AppendUint32(dst, uint32(len(data)))
		}

		dst = append(dst, data...)
	}

	return dst, nil
}

func (t rangeType) parseBinary(b []byte) (Value, error) {
	if !t.multi {
		ranges, err := t.parseOneBinary(b)
		return t.value(ranges), err
	}
	if len(b) < 4 {
		return Null(), tooShort()
	}

	count := binary.BigEndian.Uint32(b)
	b = b[4:]
	var ranges []bounds
	for range count {
		var err error
		_, b, err = parsePresent(0, b, func(_ OID, data []byte) (Value, error) {
			one, err := t.parseOneBinary(data)
			ranges = append(ranges, one...)
			return NewText(""), err
		})
		if err != nil {
			return Null(), err
		}
	}

	return t.value(ranges), checkMessageEnd(b)
}

func (t rangeType) parseOneBinary(b []byte) (ranges []bounds, err error) {
	if len(b) == 0 {
		return nil, sqlstate.New(sqlstate.ProtocolViolation, "no data left in message")
	}

	flags := b[0]
	b = b[1:]
	if flags&rangeEmpty != 0 {
		return nil, checkMessageEnd(b)
	}

	var r bounds
	for i := range r {
		r[i].inclusive = flags&(lowerInclusive<<i) != 0
		if flags&(lowerUnbounded<<i) == 0 {
			if r[i].value, b, err = parsePresent(t.subtype, b, ParseBinary); err != nil {
				return nil, err
			}
		}
	}

	if err := checkMessageEnd(b); err != nil {
		return nil, err
	}

	return t.canonical(r)
}

// parsePresent is like parseSized, but rejects NULL.
func parsePresent(typ OID, b []byte, decode decoder) (Value, []byte, error) {
	v, rest, err := parseSized(typ, b, decode)
	if err == nil && v.IsNull() {
		err = tooShort()
	}
	return v, rest, err
}

func checkMessageEnd(rest []byte) error {
	if len(rest) > 0 {
		return sqlstate.New(sqlstate.ProtocolViolation, "invalid message format")
	}
	return nil
}
