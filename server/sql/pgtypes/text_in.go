package pgtypes

import (
	"encoding/hex"
	"errors"
	"math"
	"math/bits"
	"strconv"
	"strings"
	"unicode/utf8"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// spaces holds the characters that C's isspace accepts in the C locale.
const spaces = " \t\n\v\f\r"

// ParseText parses a value as the type's input function does. For a reg… type it accepts only a number or "-",
// because resolving a name requires the catalog (see namespace.InputText).
func (st *Style) ParseText(typ OID, s string) (Value, error) {
	if len(s) > meter.MaxUnmetered && !hasLargeValues(typ) {
		return Null(), meter.TooLong("input for type "+Format(typ), len(s))
	}

	switch typ {
	case Int8:
		return parseInt(s, 64, "bigint")
	case Int4:
		return parseInt(s, 32, "integer")
	case Int2:
		return parseInt(s, 16, "smallint")
	case Oid, XID, CID:
		return parseOID(typ, s)
	case XID8:
		return parseXID8(s)
	case PgSnapshot, TxidSnapshot:
		snapshot, err := ParseSnapshot("pg_snapshot", s) // As in PostgreSQL, errors name pg_snapshot for both types.
		if err != nil {
			return Null(), err
		}
		return NewText(snapshot.String()), nil
	case Text, Varchar, Unknown, Cstring, BPChar, Refcursor, AclItem, Citext, CitextUnicode:
		return NewText(s), nil
	case Name:
		return NewText(ClipName(s)), nil
	case Char:
		return NewChar(NewText(s).Char()), nil
	case Bool:
		return parseBool(s)
	case Float8:
		return parseFloat(s, 64, "double precision")
	case Float4:
		return parseFloat(s, 32, "real")
	case Numeric:
		d, syntax, overflow := parseNumeric(s)
		if !syntax {
			return Null(), invalidSyntax("numeric", s)
		}
		if overflow {
			return Null(), sqlstate.New(sqlstate.NumericValueOutOfRange, "value overflows numeric format")
		}
		return NewNumeric(d), nil
	case UUID:
		return parseUUID(s)
	case Date, Time, Timetz, Timestamp, Timestamptz, Interval:
		return st.parseDateTime(typ, s)
	}

	return st.parseOther(typ, s)
}

// hasLargeValues reports whether the input routine of a type accepts text of any length. Such a routine must use a
// Meter, unless it only returns the text.
func hasLargeValues(typ OID) bool {
	switch typ {
	case Text, Varchar, Unknown, Cstring, BPChar, Refcursor, Citext, CitextUnicode,
		Name, Char, Bytea, JSON, JSONB, Bit, Varbit:
		return true
	case Int2Vector, OidVector:
		return false
	}

	return ElemOf(typ) != 0 || (IsOpaque(typ) && rangeTypeOf(typ).subtype == 0)
}

// parseOther is ParseText for the types that are seldom read, or that need a Meter.
func (st *Style) parseOther(typ OID, s string) (_ Value, err error) {
	m := st.meter()
	defer m.Release(m.Mark())
	defer meter.Catch(&err)

	switch typ {
	case Bytea:
		return ParseBytea(m, s)
	case Void:
		return NewText(""), nil
	case TID:
		return parseTID(s)
	case PgLSN:
		return parseLSN(s)
	case Bit, Varbit:
		return parseBits(m, s)
	case Inet, Cidr:
		return parseInet(typ, s)
	case JSON:
		return parseJSON(m, s)
	case JSONB:
		return ParseJSONB(m, s)
	case Record:
		return Null(), sqlstate.New(sqlstate.FeatureNotSupported,
			"input of anonymous composite types is not implemented")
	case Int2Vector:
		return parseVector(Int2, s)
	case OidVector:
		return parseVector(Oid, s)
	}

	if t := rangeTypeOf(typ); t.subtype != 0 {
		return t.parseText(st, s)
	}
	if IsOpaque(typ) {
		return st.parseOpaque(m, typ, s)
	}
	if IsReg(typ) {
		return ParseReg(typ, s)
	}
	if e := ElemOf(typ); e != 0 {
		return st.parseArray(e, s)
	}
	if t, ok := TypeByOID(typ); ok && t.Kind == 'p' {
		return Null(), sqlstate.Errorf(sqlstate.FeatureNotSupported, "cannot accept a value of type %s", t.Name)
	}

	return Null(), sqlstate.Errorf(sqlstate.FeatureNotSupported, "input of type %s is not supported", Format(typ))
}

func invalidSyntax(typ, s string) error {
	return sqlstate.Errorf(sqlstate.InvalidTextRepresentation, `invalid input syntax for type %s: "%s"`,
		typ, meter.Excerpt(s))
}

func outOfRange(typ, s string) error {
	return sqlstate.Errorf(sqlstate.NumericValueOutOfRange, `value "%s" is out of range for type %s`, s, typ)
}

func isRange(err error) bool { return errors.Is(err, strconv.ErrRange) }

// parseOID reads an oid as C's strtoul does: a negative number wraps (oidin).
func parseOID(typ OID, s string) (Value, error) {
	t := strings.Trim(s, spaces)
	name := Format(typ)
	if typ == XID || typ == CID {
		return NewInt(int64(uint32(strtoul(s)))), nil
	}

	body := t
	negative := false
	if body != "" && (body[0] == '-' || body[0] == '+') {
		negative = body[0] == '-'
		body = body[1:]
	}

	n := 0
	for n < len(body) && body[n] >= '0' && body[n] <= '9' {
		n++
	}

	if n == 0 {
		return Null(), invalidSyntax(name, s)
	}

	v, err := strconv.ParseUint(body[:n], 10, 64)
	if isRange(err) {
		return Null(), outOfRange(name, s)
	}
	if n < len(body) {
		return Null(), invalidSyntax(name, s)
	}
	if negative {
		v = -v
	}

	// Accept both an unsigned 32-bit number and a sign-extended negative one.
	if v != uint64(uint32(v)) && int64(v) != int64(int32(v)) {
		return Null(), outOfRange(name, s)
	}

	return NewInt(int64(uint32(v))), nil
}

func parseXID8(s string) (Value, error) {
	return NewInt(int64(strtoul(s))), nil
}

// strtoul emulates C's strtoul with base 0, which PostgreSQL uses for transaction IDs. The prefix 0 means octal, and 0x
// means hexadecimal. Any text after the digits is ignored. The result for -1 or on overflow is the maximum value.
func strtoul(s string) uint64 {
	t := strings.TrimLeft(s, spaces)
	negative := strings.HasPrefix(t, "-")
	if negative || strings.HasPrefix(t, "+") {
		t = t[1:]
	}

	base := uint64(10)
	switch {
	case len(t) > 2 && t[0] == '0' && t[1]|0x20 == 'x' && digit(t[2]) < 16:
		base = 16
		t = t[2:]
	case strings.HasPrefix(t, "0"):
		base = 8
	}

	var v uint64
	for i := 0; i < len(t) && digit(t[i]) < base; i++ {
		high, low := bits.Mul64(v, base)
		sum, carry := bits.Add64(low, digit(t[i]), 0)
		if high != 0 || carry != 0 {
			return math.MaxUint64
		}
		v = sum
	}

	if negative {
		return -v
	}

	return v
}

// digit returns the value of a digit in bases up to 16, and 99 for any other character.
func digit(c byte) uint64 {
	switch {
	case c >= '0' && c <= '9':
		return uint64(c - '0')
	case c|0x20 >= 'a' && c|0x20 <= 'f':
		return uint64(c|0x20-'a') + 10
	}

	return 99
}

// ParseReg parses a reg… value that does not require the catalog: a number or "-".
func ParseReg(typ OID, s string) (Value, error) {
	if s == "-" {
		return NewReg(0, ""), nil
	}

	if IsRegNumber(s) {
		v, err := parseOID(Oid, s)
		if err != nil {
			return v, err
		}
		return NewReg(v.OID(), ""), nil
	}

	return Null(), sqlstate.Errorf(sqlstate.FeatureNotSupported,
		"cannot convert a name to type %s without access to the catalog", Format(typ))
}

// IsRegNumber reports whether the input of a reg… type is a numeric OID, that is, consists only of digits.
func IsRegNumber(s string) bool {
	for i := 0; i < len(s); i++ {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
	}
	return s != ""
}

// ParseBoolText parses a boolean (parse_bool). It accepts 1, 0, and unique prefixes of true, false, yes, no, on and
// off.
func ParseBoolText(s string) (value, ok bool) {
	t := strings.ToLower(s)
	if t == "" {
		return false, false
	}

	switch {
	case strings.HasPrefix("true", t), strings.HasPrefix("yes", t), t == "on", t == "1":
		return true, true
	case strings.HasPrefix("false", t), strings.HasPrefix("no", t), t == "of", t == "off", t == "0":
		return false, true
	}

	return false, false
}

func parseBool(s string) (Value, error) {
	b, ok := ParseBoolText(strings.Trim(s, spaces))
	if !ok {
		return Null(), invalidSyntax("boolean", s)
	}
	return NewBool(b), nil
}

func parseFloat(s string, bits int, name string) (Value, error) {
	t := strings.Trim(s, spaces)
	switch strings.ToLower(t) {
	case "nan", "+nan", "-nan":
		return NewFloat(math.NaN()), nil
	case "infinity", "+infinity", "inf", "+inf":
		return NewFloat(math.Inf(1)), nil
	case "-infinity", "-inf":
		return NewFloat(math.Inf(-1)), nil
	}

	// Go also takes underscores (in base prefixes only) and hexadecimal, as C does.
	if t == "" || strings.ContainsAny(t, "_iInN") {
		return Null(), invalidSyntax(name, s)
	}

	// C accepts hexadecimal without an exponent, but Go does not.
	if h := strings.ToLower(strings.TrimLeft(t, "+-")); strings.HasPrefix(h, "0x") && !strings.Contains(h, "p") {
		t += "p0"
	}

	f, err := strconv.ParseFloat(t, bits)
	switch {
	case isRange(err), err == nil && f == 0 && strings.ContainsAny(mantissa(t), "123456789"):
		return Null(), sqlstate.Errorf(sqlstate.NumericValueOutOfRange, `"%s" is out of range for type %s`, s, name)
	case err != nil:
		return Null(), invalidSyntax(name, s)
	}

	return NewFloat(f), nil
}

func mantissa(s string) string {
	if i := strings.IndexAny(s, "eEpP"); i >= 0 {
		return s[:i]
	}
	return s
}

// ClipName truncates s to the maximum name length of 63 bytes, at a character boundary.
func ClipName(s string) string {
	if len(s) <= 63 {
		return s
	}

	n := 63
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}

	return s[:n]
}

// ParseBytea parses a bytea in the hex format or the escape format.
func ParseBytea(m *meter.Meter, s string) (Value, error) {
	if strings.HasPrefix(s, `\x`) {
		return ParseHex(m, s[2:])
	}

	out := meter.Reserve[byte](m, nil, len(s))
	for i := 0; i < len(s); i++ {
		m.Tick(1)
		switch {
		case s[i] != '\\':
			out = append(out, s[i])
		case i+1 < len(s) && s[i+1] == '\\':
			out = append(out, '\\')
			i++
		case i+3 < len(s) && s[i+1] >= '0' && s[i+1] <= '3' && isOctal(s[i+2]) && isOctal(s[i+3]):
			out = append(out, (s[i+1]-'0')<<6|(s[i+2]-'0')<<3|(s[i+3]-'0'))
			i += 3
		default:
			return Null(), sqlstate.New(sqlstate.InvalidTextRepresentation, "invalid input syntax for type bytea")
		}
	}

	return NewText(meter.String(out)), nil
}

func isOctal(c byte) bool { return c >= '0' && c <= '7' }

// ParseHex parses a bytea from pairs of hexadecimal digits.
func ParseHex(m *meter.Meter, s string) (Value, error) {
	out := meter.Reserve[byte](m, nil, (len(s)+1)/2)
	half := false
	for i := range len(s) {
		m.Tick(1)
		switch c := s[i]; {
		case !half && (c == ' ' || c == '\t' || c == '\n' || c == '\r'):
		case !isHex(c):
			r, _ := utf8.DecodeRuneInString(s[i:])
			return Null(), sqlstate.Errorf(sqlstate.InvalidParameterValue, `invalid hexadecimal digit: "%c"`, r)
		case half:
			out[len(out)-1] |= byte(digit(c))
			half = false
		default:
			out = append(out, byte(digit(c))<<4)
			half = true
		}
	}

	if half {
		return Null(), sqlstate.New(sqlstate.InvalidParameterValue, "invalid hexadecimal data: odd number of digits")
	}

	return NewText(meter.String(out)), nil
}

func isSpaceByte(c byte) bool { return c == ' ' || (c >= '\t' && c <= '\r') }

// skipSpaces removes leading white space.
func skipSpaces(m *meter.Meter, s string) string {
	for ; s != "" && isSpaceByte(s[0]); s = s[1:] {
		m.Tick(1)
	}
	return s
}

func isHex(c byte) bool {
	return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F')
}

// parseUUID implements uuid_in. It accepts 32 digits, with an optional hyphen after any group of four, and optional
// braces.
func parseUUID(s string) (Value, error) {
	t := s
	if strings.HasPrefix(t, "{") {
		if !strings.HasSuffix(t, "}") {
			return Null(), invalidSyntax("uuid", s)
		}
		t = t[1 : len(t)-1]
	}

	var raw [16]byte
	n := 0
	for i := 0; i < len(t); {
		if n == 16 || i+1 >= len(t) || !isHex(t[i]) || !isHex(t[i+1]) {
			return Null(), invalidSyntax("uuid", s)
		}
		if _, err := hex.Decode(raw[n:n+1], []byte(t[i:i+2])); err != nil {
			return Null(), invalidSyntax("uuid", s)
		}

		n++
		i += 2
		if i < len(t) && t[i] == '-' && n%2 == 0 && n < 16 {
			i++
		}
	}

	if n != 16 {
		return Null(), invalidSyntax("uuid", s)
	}

	return NewBytes(raw[:]), nil
}
