package server

import (
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/testskip"
)

func listen(t *testing.T, addresses ...string) Listeners {
	t.Helper()

	all, err := Listen(addresses)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = all.Close() })

	return all
}

// TestListenLocalhost checks that IPv4 and IPv6 get the same port, and that listing one of the addresses again is
// not an error.
func TestListenLocalhost(t *testing.T) {
	all := listen(t, "localhost:0")
	_, port, _ := net.SplitHostPort(all[0].Addr().String())
	want := "127.0.0.1:" + port
	addresses := []string{"localhost:", "127.0.0.1:"}
	if l, err := net.Listen("tcp", "[::1]:0"); err == nil {
		_ = l.Close()
		want += ", [::1]:" + port
		addresses = append(addresses, "[::1]:")
	}

	if all.String() != want {
		t.Errorf("listening on %s, want %s", all, want)
	}

	for _, address := range addresses {
		if more, err := all.open(address + port); err != nil || len(more) > 0 {
			t.Errorf("%s%s again: %v, %v", address, port, more, err)
		}
	}
}

// TestListenAllOrNone checks that the error names the unavailable address, and that the other listeners are closed.
func TestListenAllOrNone(t *testing.T) {
	taken := listen(t, "127.0.0.1:0")[0].Addr().String()
	address := ports.AddrForTest(t)
	all, err := Listen([]string{address, taken})
	if !errors.Is(err, syscall.EADDRINUSE) || !strings.Contains(err.Error(), taken) || all != nil {
		t.Errorf("got %v, %v", all, err)
	}

	listen(t, address)
}

// TestListenFamilies checks that 0.0.0.0 means IPv4 only, as in PostgreSQL. Otherwise a host whose firewall covers
// only IPv4 would be exposed over IPv6.
func TestListenFamilies(t *testing.T) {
	six, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		testskip.Missing(t, testskip.IPv6, err)
	}

	_ = six.Close()

	for _, tt := range []struct {
		addresses string
		ipv4      bool
		ipv6      bool
	}{
		{"0.0.0.0:", true, false}, {"[::]:", true, true}, {":", true, true},
		{"0.0.0.0: [::]:", true, true}, {"[::]: 0.0.0.0:", true, true}, {"0.0.0.0: 127.0.0.1:", true, false},
	} {
		_, port, _ := net.SplitHostPort(ports.AddrForTest(t))
		var addresses []string
		for a := range strings.FieldsSeq(tt.addresses) {
			addresses = append(addresses, a+port)
		}

		all := listen(t, addresses...)
		for host, want := range map[string]bool{"127.0.0.1": tt.ipv4, "::1": tt.ipv6} {
			conn, err := net.Dial("tcp", net.JoinHostPort(host, port))
			if (err == nil) != want {
				t.Errorf("listening on %s: a client of %s: %v", addresses, host, err)
			}
			if err == nil {
				_ = conn.Close()
			}
		}

		_ = all.Close()
	}
}
