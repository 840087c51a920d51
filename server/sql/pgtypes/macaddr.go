package pgtypes

import (
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"seqd/protocol/sqlstate"
)

// macaddrBytes parses the text of a MAC address. It returns nil if the text is not a sequence of bytes.
func macaddrBytes(s string) []byte {
	groups := strings.FieldsFunc(strings.Trim(s, spaces), func(r rune) bool { return r == ':' || r == '-' || r == '.' })
	if b, err := hex.DecodeString(strings.Join(groups, "")); err == nil && len(b) >= len(groups) {
		return b
	}

	// If each byte is a separate group, it may have a prefix or lack its leading zero.
	var b []byte
	for _, group := range groups {
		digits := strings.TrimPrefix(strings.TrimLeft(strings.ToLower(group), spaces+"+"), "0x")
		n, err := strconv.ParseUint(digits, 16, 8)
		if err != nil {
			return nil
		}
		b = append(b, byte(n))
	}

	return b
}

// fitMacaddr reports whether b has the right length for the type. For macaddr8, it first converts an address of
// 6 bytes to 8 bytes, as PostgreSQL does.
func fitMacaddr(typ OID, b []byte) ([]byte, bool) {
	if typ == macaddr {
		return b, len(b) == 6
	}
	if len(b) == 6 {
		b = slices.Concat(b[:3], []byte{0xff, 0xfe}, b[3:])
	}

	return b, len(b) == 8
}

// appendMacaddrBinary can fail, because the input function checks only the rough shape of an address.
func appendMacaddrBinary(dst []byte, typ OID, s string) ([]byte, error) {
	b, ok := fitMacaddr(typ, macaddrBytes(s))
	if !ok {
		return nil, invalidSyntax(Format(typ), s)
	}
	return append(dst, b...), nil
}

func parseMacaddrBinary(typ OID, b []byte) (Value, error) {
	b, ok := fitMacaddr(typ, b)
	switch {
	case ok:
	case len(b) > 8 || (typ == macaddr && len(b) > 6):
		return Null(), ErrBinaryLength
	default:
		return Null(), sqlstate.New(sqlstate.ProtocolViolation, "no data left in message")
	}

	var text []byte
	for i := range b {
		text = hex.AppendEncode(append(text, ':'), b[i:i+1])
	}

	return NewText(string(text[1:])), nil
}
