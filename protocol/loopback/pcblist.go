package loopback

import (
	"encoding/binary"
	"errors"
	"net/netip"
)

// Layout of the connection list that macOS returns for the sysctl net.inet.tcp.pcblist_n. A header is followed by
// several records for each connection. Each record starts with its length and kind, has fields aligned to 4 bytes,
// and is padded to a multiple of 8 bytes. A connection's address record precedes its socket record, which contains
// the UID.
const (
	recordSocket    = 0x01 // struct xsocket_n
	recordAddresses = 0x10 // struct xinpcb_n

	socketUID = 64
	socketMin = 68

	addressesPorts  = 16 // remote port, then local port, both in network byte order
	addressesFamily = 44
	addressesOther  = 48
	addressesOwn    = 64
	addressesMin    = 80
	familyIPv4      = 1 // family bit for IPv4; the address is then the last 4 of the 16 bytes
)

var errList = errors.New("the kernel's connection list has an unrecognized format")

// findInList searches macOS's connection list for the socket with the given local and remote addresses, and returns
// the OS user who owns it. It is used only on macOS, but is compiled on all platforms so that its test runs
// everywhere.
func findInList(list []byte, end, other netip.AddrPort) (u User, known bool, err error) {
	found := false // the last address record matched the connection
	for first := true; len(list) >= 8; first = false {
		size := binary.NativeEndian.Uint32(list)
		kind := binary.NativeEndian.Uint32(list[4:])
		padded := (uint64(size) + 7) &^ 7
		if size < 8 || padded > uint64(len(list)) {
			return 0, false, errList
		}

		record := list[:size]
		list = list[padded:]

		switch {
		case first: // the header, whose second word is a connection count rather than a record kind
		case kind == recordAddresses && size >= addressesMin:
			found = ownAddress(record) == end && otherAddress(record) == other
		case kind == recordSocket && size >= socketMin && found:
			owner := User(binary.NativeEndian.Uint32(record[socketUID:]))
			if known && owner != u {
				return 0, false, errors.New("the kernel lists two different users as the owner of the connection")
			}
			u = owner
			known = true
			found = false
		}
	}

	return u, known, nil
}

func ownAddress(record []byte) netip.AddrPort {
	return addressIn(record, addressesOwn, addressesPorts+2)
}

func otherAddress(record []byte) netip.AddrPort {
	return addressIn(record, addressesOther, addressesPorts)
}

func addressIn(record []byte, address, port int) netip.AddrPort {
	b := record[address : address+16]
	if record[addressesFamily]&familyIPv4 != 0 {
		b = b[12:]
	}
	a, _ := netip.AddrFromSlice(b)
	return netip.AddrPortFrom(a.Unmap(), binary.BigEndian.Uint16(record[port:]))
}
