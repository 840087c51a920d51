package pgtypes

import (
	"encoding/binary"
	"math"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// AppendBinary appends v in the binary format of the type's send function, within the limits of the style. Strings are
// converted to the client encoding enc; nil means UTF-8. As in PostgreSQL, a type without a send function fails with
// 42883 (undefined_function).
func (s *Style) AppendBinary(enc *charset.Encoding, dst []byte, typ OID, v Value) (_ []byte, err error) {
	if v.Size() < meter.ChunkSize {
		return appendBinary(nil, enc, dst, typ, v)
	}

	m := s.meter()
	defer m.Release(m.Mark())
	defer meter.Catch(&err)

	m.Grow(cap(dst))
	return appendBinary(m, enc, dst, typ, v)
}

func appendBinary(m *meter.Meter, enc *charset.Encoding, dst []byte, typ OID, v Value) ([]byte, error) {
	be := binary.BigEndian
	switch typ {
	case Int8, Timestamp, Timestamptz, Time, XID8, PgLSN:
		return be.AppendUint64(dst, uint64(v.num)), nil
	case Int4, Oid, XID, CID, Date:
		return be.AppendUint32(dst, uint32(v.num)), nil
	case Int2:
		return be.AppendUint16(dst, uint16(v.num)), nil
	case Bool:
		return append(dst, byte(v.num&1)), nil
	case Float8:
		return be.AppendUint64(dst, uint64(v.num)), nil
	case Float4:
		return be.AppendUint32(dst, math.Float32bits(float32(v.Float()))), nil
	case Char:
		return append(dst, v.Char()), nil
	case TID:
		return be.AppendUint16(be.AppendUint32(dst, uint32(v.num>>16)), uint16(v.num)), nil
	case PgSnapshot, TxidSnapshot:
		return appendSnapshotBinary(dst, v.Text())
	case Numeric:
		return appendNumericBinary(dst, v.Numeric()), nil
	case JSONB, jsonpath:
		return appendEncoded(m, enc, append(dst, 1), v.Text())
	case Bytea, UUID:
		return m.Write(dst, v.Text()), nil
	case Bit, Varbit:
		return appendBitsBinary(m, dst, v.Text()), nil
	case Inet, Cidr:
		return appendInetBinary(dst, typ, v.Inet()), nil
	case Interval:
		i := v.Interval()
		dst = be.AppendUint64(dst, uint64(i.Micros))
		dst = be.AppendUint32(dst, uint32(i.Days))
		return be.AppendUint32(dst, uint32(i.Months)), nil
	case Timetz:
		t := v.Timetz()
		dst = be.AppendUint64(dst, uint64(t.Micros))
		return be.AppendUint32(dst, uint32(t.Zone)), nil
	case AclItem:
		return nil, sqlstate.Errorf(sqlstate.UndefinedFunction,
			"no binary output function available for type %s", Format(typ))
	case Void:
		return dst, nil
	}

	if r := v.Record(); r != nil {
		return appendRecordBinary(m, enc, dst, r)
	}
	if IsReg(typ) {
		return be.AppendUint32(dst, uint32(v.num)), nil
	}
	if t := rangeTypeOf(typ); t.subtype != 0 {
		return t.appendBinary(dst, v.Text())
	}
	if a := v.Array(); a != nil {
		return appendArrayBinary(dst, a, encoderFor(m, enc))
	}
	if IsOpaque(typ) {
		return appendOpaqueBinary(m, enc, dst, typ, v.Text())
	}

	return appendEncoded(m, enc, dst, v.Text())
}

func appendEncoded(m *meter.Meter, enc *charset.Encoding, dst []byte, text string) ([]byte, error) {
	if enc == nil || charset.IsASCII(text) {
		return m.Write(dst, text), nil
	}

	for chunk := range m.Chunks(text) {
		encoded, err := enc.Encode(nil, meter.Bytes(chunk))
		if err != nil {
			return nil, err
		}
		dst = m.Write(dst, meter.String(encoded))
	}

	return dst, nil
}

// encoder appends a non-NULL value in some format.
type encoder func(dst []byte, typ OID, v Value) ([]byte, error)

// decoder is the inverse of an encoder.
type decoder func(typ OID, b []byte) (Value, error)

func encoderFor(m *meter.Meter, enc *charset.Encoding) encoder {
	return func(dst []byte, typ OID, v Value) ([]byte, error) {
		if v.Depth() == 0 {
			m.Tick(meter.Step + v.Size())
			dst = meter.Reserve(m, dst, scalarText+v.Size())
		}
		return appendBinary(m, enc, dst, typ, v)
	}
}

func appendSized(dst []byte, typ OID, v Value, encode encoder) ([]byte, error) {
	if v.IsNull() {
		return binary.BigEndian.AppendUint32(dst, math.MaxUint32), nil
	}

	at := len(dst)
	dst, err := encode(append(dst, 0, 0, 0, 0), typ, v)
	if err != nil {
		return nil, err
	}

	binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
	return dst, nil
}

func appendArrayBinary(dst []byte, a *Array, encode encoder) ([]byte, error) {
	be := binary.BigEndian
	hasNull := uint32(0)
	for _, e := range a.Elems {
		if e.IsNull() {
			hasNull = 1
			break
		}
	}

	dst = be.AppendUint32(dst, uint32(len(a.Dims)))
	dst = be.AppendUint32(dst, hasNull)
	dst = be.AppendUint32(dst, a.Elem)
	for _, d := range a.Dims {
		dst = be.AppendUint32(dst, uint32(d.Len))
		dst = be.AppendUint32(dst, uint32(d.Lower))
	}

	var err error
	for _, e := range a.Elems {
		if dst, err = appendSized(dst, a.Elem, e, encode); err != nil {
			return nil, err
		}
	}

	return dst, nil
}

func appendRecordBinary(m *meter.Meter, enc *charset.Encoding, dst []byte, r *RecordValue) ([]byte, error) {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(r.Fields)))
	var err error
	for i, v := range r.Fields {
		typ := r.Types[i]
		if typ == Text && i < len(r.Untyped) && r.Untyped[i] {
			typ = Unknown
		}
		dst = binary.BigEndian.AppendUint32(dst, typ)
		if dst, err = appendSized(dst, r.Types[i], v, encoderFor(m, enc)); err != nil {
			return nil, err
		}
	}

	return dst, nil
}

// ErrBinaryLength indicates that a binary value has trailing bytes. The session reports it as "incorrect binary
// data format in bind parameter N".
var ErrBinaryLength = sqlstate.New(sqlstate.InvalidBinaryRepresentation, "incorrect binary data format")

func tooShort() error {
	return sqlstate.New(sqlstate.ProtocolViolation, "insufficient data left in message")
}

// ParseBinary calls ParseBinaryIn with the UTF-8 encoding.
func ParseBinary(typ OID, b []byte) (Value, error) { return ParseBinaryIn(nil, typ, b) }

// ParseBinaryIn parses a value as the type's receive function does. Strings are in the client encoding enc; nil
// means UTF-8. The error is 08P01 (protocol_violation) if the input is too short, ErrBinaryLength if it is too
// long, and 22P03 (invalid_binary_representation) or a type-specific error if it is invalid.
func ParseBinaryIn(enc *charset.Encoding, typ OID, b []byte) (Value, error) {
	return parseBinary(nil, enc, typ, b)
}

// ParseBinary is ParseBinaryIn with the limits of the style.
func (s *Style) ParseBinary(enc *charset.Encoding, typ OID, b []byte) (_ Value, err error) {
	if fixedSize(typ) > 0 {
		return parseBinary(nil, enc, typ, b)
	}

	m := s.meter()
	defer m.Release(m.Mark())
	defer meter.Catch(&err)
	return parseBinary(m, enc, typ, b)
}

func parseBinary(m *meter.Meter, enc *charset.Encoding, typ OID, b []byte) (Value, error) {
	be := binary.BigEndian
	if n := fixedSize(typ); n > 0 {
		if len(b) < n {
			return Null(), tooShort()
		}
		if len(b) > n {
			return Null(), ErrBinaryLength
		}
	}

	switch typ {
	case Int8, XID8, PgLSN, Float8:
		return NewInt(int64(be.Uint64(b))), nil
	case Timestamp, Timestamptz:
		us := int64(be.Uint64(b))
		if us != TimestampInfinity && us != TimestampNegInfinity && !TimestampInRange(us) {
			return Null(), sqlstate.New(sqlstate.DatetimeFieldOverflow, "timestamp out of range")
		}
		return NewInt(us), nil
	case Time:
		us := int64(be.Uint64(b))
		if us < 0 || us > MicrosPerDay {
			return Null(), sqlstate.New(sqlstate.DatetimeFieldOverflow, "time out of range")
		}
		return NewInt(us), nil
	case Date:
		d := int64(int32(be.Uint32(b)))
		if d != DateInfinity && d != DateNegInfinity && !DateInRange(d) {
			return Null(), sqlstate.New(sqlstate.DatetimeFieldOverflow, "date out of range")
		}
		return NewInt(d), nil
	case Int4:
		return NewInt(int64(int32(be.Uint32(b)))), nil
	case Oid, XID, CID:
		return NewInt(int64(be.Uint32(b))), nil
	case Int2:
		return NewInt(int64(int16(be.Uint16(b)))), nil
	case Bool:
		return NewBool(b[0] != 0), nil
	case Float4:
		return NewFloat(float64(math.Float32frombits(be.Uint32(b)))), nil
	case Interval:
		return NewInterval(IntervalValue{
			Micros: int64(be.Uint64(b)),
			Days:   int32(be.Uint32(b[8:])),
			Months: int32(be.Uint32(b[12:])),
		}), nil
	case Timetz:
		return NewTimetz(TimetzValue{Micros: int64(be.Uint64(b)), Zone: int32(be.Uint32(b[8:]))}), nil
	case UUID, Bytea:
		m.Grow(len(b))
		return NewBytes(b), nil
	case Char:
		return NewChar(b[0]), nil
	case TID:
		return NewTID(be.Uint32(b), be.Uint16(b[4:])), nil
	case Numeric:
		return parseNumericBinary(b)
	}

	return parseBinaryRest(m, enc, typ, b)
}

func parseBinaryRest(m *meter.Meter, enc *charset.Encoding, typ OID, b []byte) (Value, error) {
	switch typ {
	case Text, Varchar, BPChar, Unknown, Name, JSON, Cstring, Refcursor, Citext, CitextUnicode:
		s, err := validText(m, enc, b)
		if err != nil {
			return Null(), err
		}
		if typ == Name && len(s) > 63 {
			return Null(), sqlstate.New(sqlstate.NameTooLong, "identifier too long").
				WithDetail("Identifier must be less than %d characters.", 64)
		}
		if typ == JSON {
			return parseJSON(m, s)
		}

		return NewText(s), nil

	case JSONB, jsonpath:
		return parseVersionedBinary(m, enc, typ, b)
	case PgSnapshot, TxidSnapshot:
		return parseSnapshotBinary(b)
	case Bit, Varbit:
		m.Grow(8 * len(b))
		return parseBitsBinary(m, b)
	case Inet, Cidr:
		return parseInetBinary(typ, b)
	case macaddr, macaddr8:
		return parseMacaddrBinary(typ, b)
	case XML:
		return parseXMLBinary(m, b)
	case Hstore:
		return parseHstoreBinary(m, enc, b)
	case Void:
		return NewText(""), nil
	case Record:
		return Null(), sqlstate.New(sqlstate.FeatureNotSupported,
			"input of anonymous composite types is not implemented")
	}

	if IsReg(typ) {
		return NewReg(binary.BigEndian.Uint32(b), ""), nil
	}
	if IsEnum(typ) { // Only the catalog can resolve the label.
		s, err := validText(m, enc, b)
		return NewText(s), err
	}
	if t := rangeTypeOf(typ); t.subtype != 0 {
		return t.parseBinary(b)
	}
	if e := ElemOf(typ); e != 0 {
		return parseArrayBinary(m, e, b, func(typ OID, b []byte) (Value, error) { return parseBinary(m, enc, typ, b) })
	}
	if IsOpaque(typ) {
		return Null(), errBinaryFormat(typ)
	}

	if IsTableRow(typ) {
		return Null(), sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"seqd does not support binary input for the row type %s", Format(typ)).
			WithHint("Send the parameter in text format.")
	}

	return Null(), sqlstate.Errorf(sqlstate.UndefinedFunction,
		"no binary input function available for type %s", Format(typ))
}

// fixedSize returns how many bytes the receive function reads, or 0 if that varies.
func fixedSize(typ OID) int {
	switch typ {
	case Int8, XID8, PgLSN, Float8, Timestamp, Timestamptz, Time:
		return 8
	case Int4, Oid, XID, CID, Date, Float4:
		return 4
	case Int2:
		return 2
	case Bool, Char:
		return 1
	case Interval, UUID:
		return 16
	case Timetz:
		return 12
	case TID:
		return 6
	}

	if IsReg(typ) {
		return 4
	}

	return 0
}

// validText converts b to UTF-8. It rejects input that is invalid in the client encoding.
func validText(m *meter.Meter, enc *charset.Encoding, b []byte) (string, error) {
	m.Tick(len(b))
	m.Grow(len(b))
	if enc != nil {
		text, err := enc.Decode(nil, b)
		return string(text), err
	}

	return string(b), charset.InvalidUTF8(b)
}

// parseArrayBinary is array_recv.
func parseArrayBinary(m *meter.Meter, elem OID, b []byte, decode decoder) (Value, error) {
	be := binary.BigEndian
	if len(b) < 12 {
		return Null(), tooShort()
	}

	ndim := int32(be.Uint32(b))
	flags := be.Uint32(b[4:])
	sent := be.Uint32(b[8:])
	b = b[12:]

	switch {
	case ndim < 0:
		return Null(), sqlstate.Errorf(sqlstate.InvalidBinaryRepresentation, "invalid number of dimensions: %d", ndim)
	case ndim > MaxDims:
		return Null(), sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"number of array dimensions (%d) exceeds the maximum allowed (%d)", ndim, MaxDims)
	case flags > 1:
		return Null(), sqlstate.New(sqlstate.InvalidBinaryRepresentation, "invalid array flags")
	case sent != elem:
		return Null(), sqlstate.Errorf(sqlstate.DatatypeMismatch,
			"binary data has array element type %d (%s) instead of expected %d (%s)",
			sent, Format(sent), elem, Format(elem))
	}

	a := &Array{Elem: elem}
	count := int64(1)
	for range ndim {
		if len(b) < 8 {
			return Null(), tooShort()
		}

		d := Dim{Len: int32(be.Uint32(b)), Lower: int32(be.Uint32(b[4:]))}
		b = b[8:]

		count *= int64(d.Len)
		// An element takes at least four bytes, so the remaining input limits the number of elements.
		if d.Len < 0 || count > int64(len(b)) {
			return Null(), tooShort()
		}

		a.Dims = append(a.Dims, d)
	}

	if ndim == 0 || count == 0 {
		a.Dims = nil
		if len(b) > 0 {
			return Null(), ErrBinaryLength
		}
		return NewArray(a), nil
	}

	a.Elems = meter.Reserve(m, a.Elems, min(int(count), len(b)/4))
	for range count {
		mark := m.Mark()
		v, rest, err := parseSized(elem, b, decode)
		if err != nil {
			return Null(), err
		}

		m.Release(mark)
		m.Grow(heapSize(v))
		m.Tick(meter.Step + v.Size())
		a.Elems = append(a.Elems, v)
		b = rest
	}

	if len(b) > 0 {
		return Null(), ErrBinaryLength
	}

	return NewArray(a), nil
}

func parseSized(elem OID, b []byte, decode decoder) (Value, []byte, error) {
	if len(b) < 4 {
		return Null(), nil, tooShort()
	}

	n := int32(binary.BigEndian.Uint32(b))
	b = b[4:]
	if n == -1 {
		return Null(), b, nil
	}
	if n < 0 || int(n) > len(b) {
		return Null(), nil, tooShort()
	}

	v, err := decode(elem, b[:n])
	return v, b[n:], err
}
