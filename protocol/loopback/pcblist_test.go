package loopback

import (
	"encoding/binary"
	"net/netip"
	"testing"
)

// record returns one record of a macOS connection list. set fills in its fields.
func record(size, kind uint32, set func(b []byte)) []byte {
	b := make([]byte, (size+7)&^7)
	binary.NativeEndian.PutUint32(b, size)
	binary.NativeEndian.PutUint32(b[4:], kind)

	if set != nil {
		set(b)
	}

	return b
}

// listed returns the records for one connection whose local address is own.
func listed(own, other netip.AddrPort, u User) []byte {
	b := record(104, recordAddresses, func(b []byte) {
		binary.BigEndian.PutUint16(b[16:], other.Port())
		binary.BigEndian.PutUint16(b[18:], own.Port())
		b[44] = 2
		if own.Addr().Is4() {
			b[44] = 1
		}
		copy(b[64-len(other.Addr().AsSlice()):], other.Addr().AsSlice())
		copy(b[80-len(own.Addr().AsSlice()):], own.Addr().AsSlice())
	})

	b = append(b, record(104, recordSocket, func(b []byte) { binary.NativeEndian.PutUint32(b[64:], uint32(u)) })...)
	for kind := uint32(2); kind <= 8; kind *= 2 { // records for buffers and statistics
		b = append(b, record(36, kind, nil)...)
	}

	return append(b, record(204, 0x20, nil)...)
}

func TestFindInList(t *testing.T) {
	server := netip.MustParseAddrPort("127.0.0.1:5533")
	four := netip.MustParseAddrPort("127.0.0.1:50000")
	server6 := netip.MustParseAddrPort("[::1]:5533")
	six := netip.MustParseAddrPort("[::1]:50000")
	other := netip.MustParseAddrPort("127.0.0.1:50001")
	edge := record(24, recordAddresses, nil) // the header; its second word is a connection count

	list := append([]byte(nil), edge...)
	for _, c := range []struct {
		own, other netip.AddrPort
		u          User
	}{{server, four, 501}, {four, server, 502}, {six, server6, 503}, {other, server, 504}, {other, server, 505}} {
		list = append(list, listed(c.own, c.other, c.u)...)
	}

	list = append(list, edge...)
	for _, c := range []struct {
		end, other netip.AddrPort
		want       User
	}{{four, server, 502}, {server, four, 501}, {six, server6, 503}} {
		if u, known, err := findInList(list, c.end, c.other); u != c.want || !known || err != nil {
			t.Errorf("%v to %v: user %d, %t, %v", c.end, c.other, u, known, err)
		}
	}

	if _, known, err := findInList(list, six, server); known || err != nil {
		t.Errorf("findInList of a missing connection = %t, %v; want false, nil", known, err)
	}
	if _, _, err := findInList(list, other, server); err == nil {
		t.Error("findInList of a connection with two different users succeeded, want an error")
	}

	for _, broken := range [][]byte{list[:len(list)-8], append(append([]byte(nil), edge...), make([]byte, 8)...)} {
		if _, _, err := findInList(broken, four, server); err == nil {
			t.Error("findInList of a malformed list succeeded, want an error")
		}
	}
}
