package hba

import (
	"errors"
	"net/netip"
	"strconv"
	"strings"
)

// parseAddr parses an IP address as PostgreSQL does through the C library. An IPv4 address may have fewer than four
// parts (as in "0" or "10.1"), in which case the last part fills the remaining bytes. Parts may be octal or
// hexadecimal.
func parseAddr(text string) (netip.Addr, error) {
	if ip, err := netip.ParseAddr(text); err == nil {
		return ip, nil
	}

	parts := strings.Split(text, ".")
	if len(parts) > 4 {
		return netip.Addr{}, errNoAddress
	}

	var ip uint64
	for i, part := range parts {
		bits := 8
		if i == len(parts)-1 {
			bits = 8 * (5 - len(parts))
		}
		if strings.Contains(part, "_") || (len(part) > 1 && strings.ContainsAny(part[1:2], "oObB")) {
			return netip.Addr{}, errNoAddress // this number syntax is valid in Go but not in C
		}

		n, err := strconv.ParseUint(part, 0, bits)
		if err != nil {
			return netip.Addr{}, errNoAddress
		}

		ip = ip<<bits | n
	}

	return netip.AddrFrom4([4]byte{byte(ip >> 24), byte(ip >> 16), byte(ip >> 8), byte(ip)}), nil
}

var errNoAddress = errors.New("not an IP address")
