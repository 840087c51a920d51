package loopback

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// Sizes and offsets in the messages of sock_diag(7).
const (
	diagRequest  = 56 // struct inet_diag_req_v2
	diagPorts    = 8
	diagUID      = 64 // in struct inet_diag_msg
	diagInode    = 68
	diagAnswer   = 72
	anyState     = 1<<32 - 1
	anyCookie    = 1<<64 - 1
	netlinkReply = 4096
)

// diag holds the netlink socket for all lookups. It stays open, because opening one costs more than the lookup, which
// is part of every local login.
var diag struct {
	sync.Mutex
	open  bool
	fd    int
	reply [netlinkReply]byte
}

// exchangeDiag sends a request, and returns the reply. The caller must hold the lock of diag while it uses the result.
func exchangeDiag(request []byte) ([]byte, error) {
	if !diag.open {
		fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
		if err != nil {
			return nil, err
		}

		// A socket that is connected to the kernel accepts no messages from other processes.
		if err := unix.Connect(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
			return nil, errors.Join(err, unix.Close(fd))
		}
		diag.fd, diag.open = fd, true
	}

	n := 0
	_, err := unix.Write(diag.fd, request)
	if err == nil { // The kernel has queued its only reply before Write returns.
		n, _, err = unix.Recvfrom(diag.fd, diag.reply[:], unix.MSG_DONTWAIT)
	}
	if err != nil { // A reply that is left over would answer the next request.
		diag.open = false
		return nil, errors.Join(err, unix.Close(diag.fd))
	}

	return diag.reply[:n], nil
}

// lookupDiag looks up one connection by its addresses and ports, using sock_diag(7).
func lookupDiag(end, other netip.AddrPort) (s socket, err error) {
	diag.Lock()
	defer diag.Unlock()

	reply, err := exchangeDiag(diagMessage(end, other))
	if err != nil {
		return s, err
	}

	messages, err := syscall.ParseNetlinkMessage(reply)
	if err != nil {
		return s, err
	}

	for _, m := range messages {
		if m.Header.Type == unix.SOCK_DIAG_BY_FAMILY && len(m.Data) >= diagAnswer {
			return socket{
				state: m.Data[1],
				uid:   binary.NativeEndian.Uint32(m.Data[diagUID:]),
				inode: binary.NativeEndian.Uint32(m.Data[diagInode:]),
			}, nil
		}
	}

	return s, unix.ENOENT
}

func diagMessage(end, other netip.AddrPort) []byte {
	family := byte(unix.AF_INET6)
	if end.Addr().Is4() {
		family = unix.AF_INET
	}

	size := unix.NLMSG_HDRLEN + diagRequest
	b := make([]byte, 0, size)
	b = binary.NativeEndian.AppendUint32(b, uint32(size))
	b = binary.NativeEndian.AppendUint16(b, unix.SOCK_DIAG_BY_FAMILY)
	b = binary.NativeEndian.AppendUint16(b, unix.NLM_F_REQUEST)
	b = append(b, make([]byte, 8)...) // sequence number and port ID; zero, because requests never overlap
	b = append(b, family, unix.IPPROTO_TCP, 0, 0)
	b = binary.NativeEndian.AppendUint32(b, anyState)

	b = binary.BigEndian.AppendUint16(b, end.Port())
	b = binary.BigEndian.AppendUint16(b, other.Port())
	for _, a := range []netip.Addr{end.Addr(), other.Addr()} {
		var field [16]byte
		copy(field[:], a.AsSlice())
		b = append(b, field[:]...)
	}

	b = binary.NativeEndian.AppendUint32(b, 0) // any interface
	return binary.NativeEndian.AppendUint64(b, anyCookie)
}
