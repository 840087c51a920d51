package pgtypes

import (
	"bytes"
	"cmp"
	"math/bits"
	"strconv"
	"strings"

	"seqd/protocol/sqlstate"
)

// InetValue is an inet or cidr value: an address of 4 or 16 bytes and a netmask length. A Value stores it in
// PostgreSQL's text format, which is the same for equal addresses.
type InetValue struct {
	Addr []byte
	Bits int
}

// NewInet returns a value of type Inet or Cidr.
func NewInet(typ OID, i InetValue) Value {
	if typ == Cidr || i.Bits < 8*len(i.Addr) {
		return NewText(i.Host() + "/" + strconv.Itoa(i.Bits))
	}
	return NewText(i.Host())
}

// Inet returns the address of an inet or cidr.
func (v Value) Inet() InetValue {
	i, _ := parseInetText(v.Text(), false)
	return i
}

// parseInet is network_in.
func parseInet(typ OID, s string) (Value, error) {
	i, ok := parseInetText(s, typ == Cidr)
	if !ok {
		return Null(), invalidSyntax(Format(typ), s)
	}
	if typ == Cidr && !i.isNetwork() {
		return Null(), sqlstate.Errorf(sqlstate.InvalidTextRepresentation, `invalid cidr value: "%s"`, s).
			WithDetail("Value has bits set to right of mask.")
	}

	return NewInet(typ, i), nil
}

func (i InetValue) isNetwork() bool { return bytes.Equal(i.Addr, i.Masked(true)) }

// Masked returns the address with its host bits cleared if network is true, and with its network bits cleared
// otherwise.
func (i InetValue) Masked(network bool) []byte {
	out := make([]byte, len(i.Addr))
	for at, b := range i.Addr {
		mask := byte(0xff) << (8 - min(8, max(0, i.Bits-8*at)))
		if !network {
			mask = ^mask
		}
		out[at] = b & mask
	}

	return out
}

func parseInetText(s string, cidr bool) (InetValue, bool) {
	text, mask, masked := strings.Cut(s, "/")
	size := -1
	if masked {
		n, ok := shortNumber(mask, 128)
		if !ok {
			return InetValue{}, false
		}
		size = n
	}

	i := InetValue{Bits: size}
	if strings.Contains(s, ":") {
		i.Addr = parseIPv6(text)
		if size < 0 {
			i.Bits = 128
		}
		return i, i.Addr != nil
	}

	octets, ok := parseOctets(text)
	if !ok || size > 32 {
		return i, false
	}

	switch {
	case size >= 0 && !cidr && size/8 > len(octets), size < 0 && !cidr && len(octets) != 4:
		return i, false
	case size < 0 && cidr:
		i.Bits = classBits(octets)
	case size < 0:
		i.Bits = 32
	}

	i.Addr = append(octets, make([]byte, 4-len(octets))...)
	return i, true
}

// classBits returns the default netmask length of a network. This is the length for its classful address range,
// extended to cover all the given octets.
func classBits(octets []byte) int {
	n := 8
	switch first := octets[0]; {
	case first >= 240:
		n = 32
	case first >= 224:
		n = 8
		if len(octets) == 1 && first == 224 {
			return 4
		}
	case first >= 192:
		n = 24
	case first >= 128:
		n = 16
	}

	return max(n, 8*len(octets))
}

// shortNumber reads a decimal number without a sign, up to limit.
func shortNumber(s string, limit int) (int, bool) {
	n := 0
	for i := 0; i < len(s); i++ {
		if s[i] < '0' || s[i] > '9' {
			return 0, false
		}
		n = n*10 + int(s[i]-'0')
		if n > limit {
			return 0, false
		}
	}

	return n, s != ""
}

// parseOctets reads up to four numbers with dots between them.
func parseOctets(s string) ([]byte, bool) {
	var out []byte
	for part := range strings.SplitSeq(s, ".") {
		n, ok := shortNumber(part, 255)
		if !ok || len(out) == 4 {
			return nil, false
		}
		out = append(out, byte(n))
	}

	return out, true
}

// parseIPv6 parses an IPv6 address. It returns nil if s is invalid.
func parseIPv6(s string) []byte {
	head, tail, short := strings.Cut(s, "::")
	front, ok1 := parseGroups(head)
	back, ok2 := parseGroups(tail)

	gap := 16 - len(front) - len(back)
	if !ok1 || !ok2 || (short && gap < 2) || (!short && gap != 0) {
		return nil
	}

	return append(append(front, make([]byte, gap)...), back...)
}

// parseGroups reads groups of four digits. The last ones may be written as an IPv4 address.
func parseGroups(s string) ([]byte, bool) {
	if s == "" {
		return nil, true
	}

	var out []byte
	parts := strings.Split(s, ":")
	for i, p := range parts {
		if i == len(parts)-1 && strings.Contains(p, ".") {
			v4, ok := parseOctets(p)
			return append(out, v4...), ok && len(v4) == 4
		}

		n, err := strconv.ParseUint(p, 16, 16)
		if err != nil || len(p) > 4 {
			return nil, false
		}

		out = append(out, byte(n>>8), byte(n))
	}

	return out, len(out) <= 16
}

// Host formats the address without its netmask. In an IPv6 address, the longest run of zero groups is abbreviated,
// and an embedded IPv4 address is written in dotted notation.
func (i InetValue) Host() string {
	if len(i.Addr) == 4 {
		return octetText(i.Addr)
	}

	start, length := -1, 1 // A single zero group is not abbreviated.
	for at := 0; at < 8; at++ {
		run := 0
		for at+run < 8 && i.group(at+run) == 0 {
			run++
		}
		if run > length {
			start = at
			length = run
		}
		at += run
	}

	var b strings.Builder
	for at := 0; at < 8; at++ {
		if at == start {
			b.WriteString(":")
			at += length
			if at == 8 {
				b.WriteString(":")
				break
			}
		}

		if at > 0 {
			b.WriteString(":")
		}
		if at == 6 && start == 0 && (length == 6 || (length == 5 && i.group(5) == 0xffff)) {
			b.WriteString(octetText(i.Addr[12:]))
			break
		}

		b.WriteString(strconv.FormatUint(uint64(i.group(at)), 16))
	}

	return b.String()
}

func (i InetValue) group(at int) uint16 { return uint16(i.Addr[2*at])<<8 | uint16(i.Addr[2*at+1]) }

func octetText(b []byte) string {
	parts := make([]string, len(b))
	for i, x := range b {
		parts[i] = strconv.Itoa(int(x))
	}
	return strings.Join(parts, ".")
}

// Prefix returns the length in bits of the common prefix of two addresses of the same family, up to limit.
func (i InetValue) Prefix(j InetValue, limit int) int {
	for at := range i.Addr {
		if x := i.Addr[at] ^ j.Addr[at]; x != 0 {
			return min(limit, 8*at+bits.LeadingZeros8(x))
		}
	}
	return limit
}

// compareInet orders by network first, then by the length of the mask, then by address.
func compareInet(a, b InetValue) int {
	if c := cmp.Compare(len(a.Addr), len(b.Addr)); c != 0 {
		return c
	}

	if n := min(a.Bits, b.Bits); a.Prefix(b, n) == n {
		if c := cmp.Compare(a.Bits, b.Bits); c != 0 {
			return c
		}
	}

	return bytes.Compare(a.Addr, b.Addr)
}

// Family returns the address family number that PostgreSQL uses on disk and on the wire.
func (i InetValue) Family() byte {
	if len(i.Addr) == 4 {
		return 2
	}
	return 3
}

// noByteLeft is like tooShort, for input that PostgreSQL reads one byte at a time.
func noByteLeft() error { return sqlstate.New(sqlstate.ProtocolViolation, "no data left in message") }

func appendInetBinary(dst []byte, typ OID, i InetValue) []byte {
	cidr := byte(0)
	if typ == Cidr {
		cidr = 1
	}
	return append(append(dst, i.Family(), byte(i.Bits), cidr, byte(len(i.Addr))), i.Addr...)
}

// parseInetBinary is network_recv.
func parseInetBinary(typ OID, b []byte) (Value, error) {
	if len(b) < 4 {
		return Null(), noByteLeft()
	}

	invalid := func(what string) error {
		return sqlstate.Errorf(sqlstate.InvalidBinaryRepresentation, `invalid %s in external "%s" value`,
			what, Format(typ))
	}

	size := map[byte]int{2: 4, 3: 16}[b[0]]
	switch {
	case size == 0:
		return Null(), invalid("address family")
	case int(b[1]) > 8*size:
		return Null(), invalid("bits")
	case int(b[3]) != size:
		return Null(), invalid("length")
	case len(b) < 4+size:
		return Null(), noByteLeft()
	case len(b) > 4+size:
		return Null(), ErrBinaryLength
	}

	i := InetValue{Addr: bytes.Clone(b[4:]), Bits: int(b[1])}
	if typ == Cidr && !i.isNetwork() {
		return Null(), sqlstate.New(sqlstate.InvalidBinaryRepresentation, `invalid external "cidr" value`).
			WithDetail("Value has bits set to right of mask.")
	}

	return NewInet(typ, i), nil
}
