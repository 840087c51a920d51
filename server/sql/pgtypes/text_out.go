package pgtypes

import (
	"bytes"
	"encoding/hex"
	"math"
	"math/big"
	"strconv"
	"strings"

	"seqd/server/sql/meter"
)

// AppendText appends v as the type's output function formats it. It appends nothing for NULL, because each caller
// represents NULL differently.
func (s *Style) AppendText(dst []byte, typ OID, v Value) []byte {
	if v.IsNull() {
		return dst
	}

	switch typ {
	case Int8, Int4, Int2, Oid, XID, CID:
		return strconv.AppendInt(dst, v.num, 10)
	case XID8:
		return strconv.AppendUint(dst, uint64(v.num), 10)
	case Text, Varchar, Unknown, Name, Cstring, JSON, JSONB, BPChar, Refcursor, AclItem, Bit,
		Varbit, TID, Inet, Cidr, Char, PgSnapshot, TxidSnapshot:
		return append(dst, v.Text()...)
	case XML:
		return append(dst, xmlOutput(v.Text(), nil)...)
	case Bool:
		return append(dst, "ft"[v.num&1])
	case Float8:
		return s.appendFloat(dst, v.Float(), 64)
	case Float4:
		return s.appendFloat(dst, v.Float(), 32)
	case Numeric:
		return appendNumeric(dst, v.Numeric())
	case PgLSN:
		return appendLSN(dst, v)
	case Void:
		return dst
	case Bytea:
		return s.appendLarge(dst, typ, v)
	case UUID:
		return appendUUID(dst, v.Text())
	case Date, Time, Timetz, Timestamp, Timestamptz, Interval:
		return s.appendDateTime(dst, typ, v)
	}

	if IsReg(typ) {
		if v.Text() != "" {
			return append(dst, s.Name(v.Text())...)
		}
		if v.num == 0 {
			return append(dst, '-')
		}
		return strconv.AppendInt(dst, v.num, 10)
	}

	if v.Depth() > 0 {
		return s.appendLarge(dst, typ, v)
	}
	if isDateTimeRange(typ) {
		return rangeTypeOf(typ).appendInStyle(s, dst, v.Text())
	}
	if s.roundsGeometry(typ) {
		return s.appendRoundedGeometry(dst, typ, v.Text())
	}

	return append(dst, v.Text()...)
}

// TextOf is like AppendText, but returns a string.
func (s *Style) TextOf(typ OID, v Value) string {
	if !v.Refers() && v.num == 0 && v.Text() != "" && typ != Bytea && typ != UUID &&
		typ != XML && !isDateTimeRange(typ) && !s.roundsGeometry(typ) {
		return v.Text()
	}
	return meter.String(s.AppendText(nil, typ, v))
}

// Describe is like TextOf, for the detail of an error or for the server log. It never panics, because the outcome of
// the statement is already decided. If the Meter stops the conversion, Describe returns an ellipsis.
func (s *Style) Describe(typ OID, v Value) (text string) {
	var stopped error
	text = "..."
	defer meter.Catch(&stopped)
	return s.TextOf(typ, v)
}

// appendLarge is AppendText for the values whose text can be much larger than the value. It counts all of dst,
// because a row with many columns is written to one buffer.
func (s *Style) appendLarge(dst []byte, typ OID, v Value) []byte {
	m := s.meter()
	defer m.Release(m.Mark())
	m.Grow(cap(dst))
	return s.appendPart(m, dst, typ, v)
}

// appendPart appends a value that is not NULL, and counts it.
func (s *Style) appendPart(m *meter.Meter, dst []byte, typ OID, v Value) []byte {
	switch a, r := v.Array(), v.Record(); {
	case r != nil:
		return s.appendRecord(m, dst, r)
	case typ == Int2Vector, typ == OidVector:
		return appendVector(m, dst, a)
	case a != nil:
		return s.appendArray(m, dst, a)
	case typ == Bytea && s.Escape:
		return m.Write(dst, m.Map(v.Text(), func(chunk string) string {
			return meter.String(appendEscaped(nil, chunk))
		}))
	case typ == Bytea:
		dst = append(meter.Reserve(m, dst, 2+2*len(v.Text())), `\x`...)
		for chunk := range m.Chunks(v.Text()) {
			dst = hex.AppendEncode(dst, meter.Bytes(chunk))
		}
		return dst
	}

	m.Tick(meter.Step + v.Size())
	return s.AppendText(meter.Reserve(m, dst, scalarText+v.Size()), typ, v)
}

// scalarText is about the longest text of a value of fixed size, in bytes.
const scalarText = 64

// appendEscaped appends a bytea in the escape format (bytea_output = escape).
func appendEscaped(dst []byte, raw string) []byte {
	for i := 0; i < len(raw); i++ {
		switch c := raw[i]; {
		case c == '\\':
			dst = append(dst, `\\`...)
		case c < ' ' || c > '~':
			dst = append(dst, '\\', '0'+c>>6, '0'+c>>3&7, '0'+c&7)
		default:
			dst = append(dst, c)
		}
	}

	return dst
}

// appendFloat appends a float as extra_float_digits specifies: either rounded like %g, or exact.
func (s *Style) appendFloat(dst []byte, f float64, bits int) []byte {
	if s.FloatDigits > 0 || math.IsNaN(f) || math.IsInf(f, 0) || f == 0 {
		return appendFloat(dst, f, bits)
	}

	digits := 15
	if bits == 32 {
		digits = 6
	}

	return appendG(dst, f, max(1, digits+s.FloatDigits))
}

// appendG is C's %.*g.
func appendG(dst []byte, f float64, digits int) []byte {
	e := strconv.FormatFloat(f, 'e', digits-1, 64)
	mantissa, power, _ := strings.Cut(e, "e")
	exp, _ := strconv.Atoi(power)
	if exp < -4 || exp >= digits {
		if strings.Contains(mantissa, ".") {
			mantissa = strings.TrimRight(strings.TrimRight(mantissa, "0"), ".")
		}
		return append(append(append(dst, mantissa...), 'e'), power...)
	}

	plain := strconv.FormatFloat(f, 'f', digits-1-exp, 64)
	if strings.Contains(plain, ".") {
		plain = strings.TrimRight(strings.TrimRight(plain, "0"), ".")
	}

	return append(dst, plain...)
}

// appendFloat writes the shortest text that reads back as the same float, as
// PostgreSQL does with extra_float_digits 1: %e style from 1e15 (float4: 1e6) on
// and below 1e-4.
func appendFloat(dst []byte, f float64, bits int) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, "NaN"...)
	case math.IsInf(f, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(f, -1):
		return append(dst, "-Infinity"...)
	case f == 0:
		if math.Signbit(f) {
			dst = append(dst, '-')
		}
		return append(dst, '0')
	}

	limit := 15
	if bits == 32 {
		limit = 6
	}

	var buf [32]byte
	e := shortest(buf[:0], f, bits)
	exp := 0
	for i := len(e) - 1; i > 0; i-- {
		if e[i] == 'e' {
			exp, _ = strconv.Atoi(string(e[i+1:]))
			break
		}
	}

	if exp < -4 || exp >= limit {
		return append(dst, e...)
	}

	return strconv.AppendFloat(dst, f, 'f', -1, bits)
}

// shortest returns the shortest text that every parser converts back to f. Go's shortest text can lie exactly halfway
// between f and a neighboring float, and then yields f only in parsers that round half to even.
func shortest(buf []byte, f float64, bits int) []byte {
	e := strconv.AppendFloat(buf, f, 'e', -1, bits)
	integers := 1 << 24 // From this magnitude on, a halfway point is an integer and can have a short text.
	if bits == 64 {
		integers = 1 << 53
	}
	if size := math.Abs(f); size < float64(integers) || size > 1e40 {
		return e
	}

	point := bytes.IndexByte(e, '.')
	for digits := bytes.IndexByte(e, 'e') - max(point, 0); halfway(string(e), f, bits); digits++ {
		e = strconv.AppendFloat(buf, f, 'e', digits, bits)
	}

	return e
}

// halfway reports whether text lies exactly between f and one of its neighbors.
func halfway(text string, f float64, bits int) bool {
	const exact = 256
	x, _, err := big.ParseFloat(text, 10, exact, big.ToNearestEven)
	if err != nil {
		return false
	}

	up := math.Inf(x.Cmp(big.NewFloat(f)))
	next := math.Nextafter(f, up)
	if bits == 32 {
		next = float64(math.Nextafter32(float32(f), float32(up)))
	}
	if math.IsInf(next, 0) {
		return false
	}

	sum := new(big.Float).SetPrec(exact).Add(big.NewFloat(f), big.NewFloat(next))
	return x.Add(x, x).Cmp(sum) == 0
}

func appendUUID(dst []byte, raw string) []byte {
	for i := 0; i < len(raw); i++ {
		if i == 4 || i == 6 || i == 8 || i == 10 {
			dst = append(dst, '-')
		}
		dst = append(dst, "0123456789abcdef"[raw[i]>>4], "0123456789abcdef"[raw[i]&15])
	}

	return dst
}
