package pgtypes

import (
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"

	"seqd/protocol/sqlstate"
)

// macaddrLayouts lists the spellings of a macaddr in the order in which they are tried. An x is a hexadecimal number,
// and a 2 is one of at most two characters.
var macaddrLayouts = []string{"x:x:x:x:x:x", "x-x-x-x-x-x", "222:222", "222-222", "22.22.22", "22-22-22", "222222"}

// hexNumber matches what C's scanf reads as a hexadecimal number. Its groups are the sign and the digits.
var hexNumber = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([-+]?)(?:0[xX]([[:xdigit:]]*)|([[:xdigit:]]+))`)
})

// scanMacaddr returns the numbers in s, or nil if s does not have the layout.
func scanMacaddr(layout, s string) (numbers []uint32) {
	for _, part := range layout {
		if part != 'x' && part != '2' {
			var ok bool
			if s, ok = strings.CutPrefix(s, string(part)); !ok {
				return nil
			}
			continue
		}

		s = strings.TrimLeft(s, spaces)
		field := s
		if part == '2' {
			field = s[:min(2, len(s))]
		}

		match := hexNumber().FindStringSubmatch(field)
		if match == nil {
			return nil
		}

		numbers = append(numbers, uint32(strtoul(match[1]+"0x0"+match[2]+match[3])))
		s = s[len(match[0]):]
	}

	if strings.TrimLeft(s, spaces) != "" {
		return nil
	}

	return numbers
}

// macaddrBytes parses the text of a macaddr or a macaddr8.
func macaddrBytes(typ OID, s string) (b []byte, err error) {
	if typ == macaddr8 {
		return macaddr8Bytes(s)
	}

	for _, layout := range macaddrLayouts {
		for _, n := range scanMacaddr(layout, s) {
			if n > 0xff {
				return nil, sqlstate.Errorf(sqlstate.NumericValueOutOfRange,
					`invalid octet value in "macaddr" value: "%s"`, s)
			}
			b = append(b, byte(n))
		}

		if b != nil {
			return b, nil
		}
	}

	return nil, invalidSyntax("macaddr", s)
}

// macaddr8Bytes reads pairs of digits, which may be followed by one kind of separator. Like PostgreSQL, it ignores a
// single byte at the end.
func macaddr8Bytes(s string) (b []byte, err error) {
	separators := ":-."
	rest := strings.TrimLeft(s, spaces)
	for len(rest) >= 2 && isHex(rest[0]) && isHex(rest[1]) {
		b = append(b, byte(digit(rest[0])<<4|digit(rest[1])))
		rest = rest[2:]
		if rest == "" || strings.IndexByte(":-.", rest[0]) < 0 {
			continue
		}
		if strings.IndexByte(separators, rest[0]) < 0 {
			return nil, invalidSyntax("macaddr8", s)
		}

		separators, rest = rest[:1], rest[1:]
	}

	b, ok := fitMacaddr(macaddr8, b)
	if !ok || (len(rest) > 1 && strings.TrimLeft(rest, spaces) != "") {
		return nil, invalidSyntax("macaddr8", s)
	}

	return b, nil
}

func normalizeMacaddr(typ OID, s string) (string, error) {
	b, err := macaddrBytes(typ, s)
	return net.HardwareAddr(b).String(), err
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

func parseMacaddrBinary(typ OID, b []byte) (Value, error) {
	b, ok := fitMacaddr(typ, b)
	switch {
	case ok:
	case len(b) > 8 || (typ == macaddr && len(b) > 6):
		return Null(), ErrBinaryLength
	default:
		return Null(), sqlstate.New(sqlstate.ProtocolViolation, "no data left in message")
	}

	return NewText(net.HardwareAddr(b).String()), nil
}
