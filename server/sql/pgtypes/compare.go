package pgtypes

import (
	"cmp"
	"math"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/cockroachdb/apd/v3"

	"seqd/server/sql/meter"
)

// Compare compares two non-NULL values of the same type as the type's default B-tree operator class does. Strings
// are compared bytewise (collation "C"). Types without an ordering are compared by their text. Compare
// panics if it has to compare two opaque values (see ThrowOpaque).
func Compare(typ OID, a, b Value) int { return CompareMetered(nil, typ, a, b) }

// CompareMetered is Compare for values that may be large.
func CompareMetered(m *meter.Meter, typ OID, a, b Value) int {
	switch typ {
	case Bool, Int2, Int4, Int8, Date, Timestamp, Timestamptz, Time, Oid, XID, CID, TID:
		return cmp.Compare(a.num, b.num)
	case XID8, PgLSN:
		return cmp.Compare(uint64(a.num), uint64(b.num))
	case Float4, Float8:
		return compareFloat(a.Float(), b.Float())
	case Numeric:
		m.Tick(a.Size() + b.Size())
		return CompareNumeric(a.Numeric(), b.Numeric())
	case BPChar:
		m.Tick(min(len(a.Text()), len(b.Text())))
		return strings.Compare(m.TrimPadding(a.Text()), m.TrimPadding(b.Text()))
	case Char:
		return cmp.Compare(a.Char(), b.Char())
	case Citext, CitextUnicode:
		return compareCitext(m, typ, a.Text(), b.Text())
	case Interval:
		return compareInterval(a.Interval(), b.Interval())
	case Timetz:
		x, y := a.Timetz(), b.Timetz()
		if c := cmp.Compare(x.Micros+int64(x.Zone)*MicrosPerSecond, y.Micros+int64(y.Zone)*MicrosPerSecond); c != 0 {
			return c
		}
		return cmp.Compare(x.Zone, y.Zone)
	case Inet, Cidr:
		return compareInet(a.Inet(), b.Inet())
	case Record:
		return compareRecord(m, a.Record(), b.Record())
	case JSONB:
		return compareJSONB(m, a.Text(), b.Text())
	}

	if IsReg(typ) || IsEnum(typ) || typ == AnyEnum {
		return cmp.Compare(a.num, b.num)
	}
	if x, y := a.Array(), b.Array(); x != nil && y != nil {
		return compareArray(m, x, y)
	}
	if x, y := a.Record(), b.Record(); x != nil && y != nil {
		return compareRecord(m, x, y)
	}

	mustBeComparable(typ)
	m.Tick(min(len(a.Text()), len(b.Text())))
	return strings.Compare(a.Text(), b.Text())
}

// compareFloat orders floats. NaN is equal to itself, and above everything else.
func compareFloat(a, b float64) int {
	switch an, bn := math.IsNaN(a), math.IsNaN(b); {
	case an && bn:
		return 0
	case an:
		return 1
	case bn:
		return -1
	case a < b:
		return -1
	case a > b:
		return 1
	}

	return 0
}

// CompareNumeric compares two numeric values. NaN is equal to itself and greater than all other values.
func CompareNumeric(a, b *apd.Decimal) int {
	an := a.Form == apd.NaN
	bn := b.Form == apd.NaN
	switch {
	case an && bn:
		return 0
	case an:
		return 1
	case bn:
		return -1
	}

	return a.Cmp(b)
}

func compareInterval(a, b IntervalValue) int {
	// A month counts as 30 days, and a day as 24 hours. The sum needs more than 64 bits.
	ad, au := splitSpan(a)
	bd, bu := splitSpan(b)
	if c := cmp.Compare(ad, bd); c != 0 {
		return c
	}
	return cmp.Compare(au, bu)
}

func splitSpan(i IntervalValue) (days, micros int64) {
	days = floorDiv(i.Micros, MicrosPerDay)
	return days + int64(i.Months)*30 + int64(i.Days), i.Micros - days*MicrosPerDay
}

// compareNullable is Compare for parts of arrays and records, which may be NULL. NULL comes last.
func compareNullable(m *meter.Meter, typ OID, a, b Value) int {
	m.Tick(meter.Step)
	switch {
	case a.IsNull() && b.IsNull():
		return 0
	case a.IsNull():
		return 1
	case b.IsNull():
		return -1
	}

	return CompareMetered(m, typ, a, b)
}

func compareArray(m *meter.Meter, a, b *Array) int {
	for i := 0; i < len(a.Elems) && i < len(b.Elems); i++ {
		if c := compareNullable(m, a.Elem, a.Elems[i], b.Elems[i]); c != 0 {
			return c
		}
	}

	if c := cmp.Compare(len(a.Elems), len(b.Elems)); c != 0 {
		return c
	}
	if c := cmp.Compare(len(a.Dims), len(b.Dims)); c != 0 {
		return c
	}

	for i := range a.Dims {
		if c := cmp.Compare(a.Dims[i].Len, b.Dims[i].Len); c != 0 {
			return c
		}
		if c := cmp.Compare(a.Dims[i].Lower, b.Dims[i].Lower); c != 0 {
			return c
		}
	}

	return 0
}

func compareRecord(m *meter.Meter, a, b *RecordValue) int {
	for i := 0; i < len(a.Fields) && i < len(b.Fields); i++ {
		// Two rows of the same type can have different fields: the type can be record, or a variable can hold a row
		// from before its table was altered.
		if x, y := a.Types[i], b.Types[i]; x != y && !a.Fields[i].IsNull() && !b.Fields[i].IsNull() {
			if c := cmp.Compare(representation(x), representation(y)); c != 0 {
				return c
			}
		}
		if c := compareNullable(m, a.Types[i], a.Fields[i], b.Fields[i]); c != 0 {
			return c
		}
	}

	return cmp.Compare(len(a.Fields), len(b.Fields))
}

// representation returns the same OID for all types whose values Compare can compare with each other.
func representation(typ OID) OID {
	switch typ {
	case Int2, Int4:
		return Int8
	case Float4:
		return Float8
	case Varchar, BPChar, Name, Unknown:
		return Text
	}

	if elem := ElemOf(typ); elem != 0 {
		return cmp.Or(ArrayOf(representation(elem)), typ)
	}
	if t, ok := TypeByOID(typ); ok && t.Kind == 'c' {
		return Record
	}

	return typ
}

// AppendKey appends a key for hashing and grouping. Two keys are equal if and only if Compare considers the values
// equal. NULLs are equal to each other. AppendKey panics if v contains an opaque value (see ThrowOpaque).
//
// Nodes of different releases derive the lock on a unique key from these bytes, so the encoding must never change.
func AppendKey(dst []byte, typ OID, v Value) []byte { return appendKey(nil, dst, typ, v) }

// AppendKeyMetered is AppendKey for values that may be large. The caller must have charged for the capacity of dst.
func AppendKeyMetered(m *meter.Meter, dst []byte, typ OID, v Value) []byte {
	if len(dst)+v.Size() < meter.ChunkSize {
		return appendKey(nil, dst, typ, v)
	}
	defer m.Release(m.Mark())
	return appendKey(m, dst, typ, v)
}

func appendKey(m *meter.Meter, dst []byte, typ OID, v Value) []byte {
	if m != nil {
		size := scalarText
		if v.Depth() == 0 {
			size += v.Size()
		}
		m.Tick(size)
		dst = meter.Reserve(m, dst, size)
	}

	if v.IsNull() {
		return append(dst, 0)
	}

	at := len(dst)
	dst = append(dst, 1, 0, 0, 0, 0)
	switch {
	case typ == Float4 || typ == Float8:
		dst = appendFloat(dst, v.Float()+0, 64) // Adding 0 turns -0 into 0, so that both have the same key.
	case typ == Numeric:
		dst = appendNumeric(dst, v.Numeric())
		dst = dst[:at+5+len(trimFraction(meter.String(dst[at+5:])))]
	case typ == BPChar:
		dst = append(dst, m.TrimPadding(v.Text())...)
	case IsCitext(typ):
		for chunk := range m.Chunks(v.Text()) {
			dst = m.Write(dst, FoldCitext(typ, chunk))
		}
	case typ == Bytea:
		dst = Default.appendPart(m, dst, typ, v)
	case typ == JSONB:
		dst = appendJSONBKey(m, dst, v.Text())
	case typ == Interval:
		days, us := splitSpan(v.Interval())
		dst = AppendText(dst, Int8, NewInt(days))
		dst = AppendText(append(dst, ' '), Int8, NewInt(us))
	case v.Record() != nil:
		for i, f := range v.Record().Fields {
			dst = appendKey(m, dst, v.Record().Types[i], f)
		}
	case v.Array() != nil:
		a := v.Array()
		for _, d := range a.Dims {
			dst = AppendText(append(dst, ';'), Int8, NewInt(int64(d.Len)))
			dst = AppendText(append(dst, ':'), Int8, NewInt(int64(d.Lower)))
		}
		for _, e := range a.Elems {
			dst = appendKey(m, dst, a.Elem, e)
		}
	case IsReg(typ):
		dst = AppendText(dst, Oid, v)
	case IsEnum(typ): // Use the label's OID, which does not change when the label is renamed or reordered.
		dst = AppendText(dst, Oid, NewInt(int64(v.OID())))
	default:
		mustBeComparable(typ)
		dst = AppendText(dst, typ, v)
	}

	n := len(dst) - at - 5
	dst[at+1] = byte(n >> 24)
	dst[at+2] = byte(n >> 16)
	dst[at+3] = byte(n >> 8)
	dst[at+4] = byte(n)
	return dst
}

// trimFraction removes the trailing zeros after the decimal point of a number that has no exponent.
func trimFraction(number string) string {
	if !strings.Contains(number, ".") {
		return number
	}
	return strings.TrimSuffix(strings.TrimRight(number, "0"), ".")
}

// compareCitext compares the lowercase forms of two strings.
func compareCitext(m *meter.Meter, typ OID, a, b string) int {
	for a != "" && b != "" {
		m.Tick(4)
		x, i := utf8.DecodeRuneInString(a)

		y, k := utf8.DecodeRuneInString(b)
		if x != y {
			if typ == CitextUnicode || (x < utf8.RuneSelf && y < utf8.RuneSelf) {
				x, y = unicode.ToLower(x), unicode.ToLower(y)
			}
			if x != y {
				return cmp.Compare(x, y)
			}
		}

		a, b = a[i:], b[k:]
	}

	return cmp.Compare(len(a), len(b))
}
