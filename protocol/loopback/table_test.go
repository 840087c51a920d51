//go:build linux

package loopback

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"seqd/cmd/e2e/harness/testskip"
)

// TestIPv4ByIPv6 checks that an IPv4 connection on an IPv6 socket is found. Java creates such sockets.
func TestIPv4ByIPv6(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		testskip.Missing(t, testskip.IPv6, err)
	}
	defer unix.Close(fd)

	to := addrPort(l.Addr())
	if err := unix.Connect(fd, &unix.SockaddrInet6{Port: int(to.Port()), Addr: to.Addr().As16()}); err != nil {
		t.Fatal(err)
	}

	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()

	u, err := Peer(t.Context(), accepted)
	if errors.Is(err, ErrHidden) {
		testskip.Missing(t, testskip.Sockets, err)
	}
	if u != Self() || err != nil {
		t.Errorf("user %d, %v", u, err)
	}

	end := addrPort(accepted.RemoteAddr())
	other := addrPort(accepted.LocalAddr())
	if s, err := lookupProc(end, other); err != nil || s.inode == 0 {
		t.Errorf("lookupProc = %+v, %v; want a socket with an inode", s, err)
	}
}

// TestTable checks that the /proc fallback gives the same result as sock_diag.
func TestTable(t *testing.T) {
	if _, err := os.Stat("/proc/net/tcp"); err != nil {
		testskip.Missing(t, testskip.Sockets, err)
	}

	for _, address := range []string{"127.0.0.1:0", "[::1]:0"} {
		l, err := net.Listen("tcp", address)
		if err != nil && address == "[::1]:0" {
			testskip.Missing(t, testskip.IPv6, err)
		}
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()

		dialled, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer dialled.Close()

		accepted, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer accepted.Close()

		end := addrPort(dialled.LocalAddr())
		other := addrPort(dialled.RemoteAddr())
		asked, err := lookupDiag(end, other)
		if err != nil {
			testskip.Missing(t, testskip.Sockets, fmt.Errorf("cannot use sock_diag: %w", err))
		}

		listed, err := lookupProc(end, other)
		if err != nil || listed != asked || asked.inode == 0 || asked.uid != uint32(os.Getuid()) {
			t.Errorf("the kernel query returned %+v and the /proc list %+v, error %v; want the same socket of this user",
				asked, listed, err)
		}
		if s, err := lookupProc(end, netip.AddrPortFrom(other.Addr(), 1)); s != (socket{}) || err != nil {
			t.Errorf("lookupProc of a missing connection = %+v, %v; want no socket and no error", s, err)
		}
	}
}

func TestFindInTable(t *testing.T) {
	const table = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:159D 00000000:0000 0A 00000000:00000000 00:00000000 00000000   103        0 1291 1 000000002f86d29f 100 0 0 10 0
   1: 0100007F:A931 0100007F:159D 06 00000000:00000000 03:00000FCB 00000000     0        0 0 3 000000002665b2bf
   2: 0000000000000000FFFF00000100007F:A932 0000000000000000FFFF00000100007F:159D 01 00000000:00000000 00:00000000 00000000  1000        0 77 1 0 20 4 30 10 -1
`

	end := func(port uint16) netip.AddrPort {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), port)
	}
	for port, want := range map[uint16]socket{
		0xA931: {state: 6},
		0xA932: {state: 1, uid: 1000, inode: 77},
		0xA933: {},
	} {
		if s, ok := findInTable(table, end(port), end(0x159D)); s != want || ok != (want != socket{}) {
			t.Errorf("port %x: %+v, %t", port, s, ok)
		}
	}
}
