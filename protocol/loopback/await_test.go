package loopback

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

func TestFailedLookups(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	defer l.Close()

	conn, err := net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	must.OK(t, err)
	defer conn.Close()

	const owner User = 7
	for name, c := range map[string]struct {
		failures []error // The lookup succeeds after these. nil stands for a socket that is not accepted yet.
		want     error
	}{
		"a slow accept":       {[]error{nil, nil, nil, nil}, nil},
		"a list that changes": {[]error{errNotListed, errNotListed}, nil},
		"a filtered list":     {[]error{errNotListed, errNotListed, errNotListed}, ErrHidden},
		"a forbidden list":    {[]error{os.ErrPermission}, ErrHidden},
		"too many open files": {[]error{&os.PathError{Err: syscall.EMFILE}}, ErrUnknown},
		"an unmapped user":    {[]error{errOutsider}, ErrUnknown},
	} {
		calls := 0
		u, err := awaitOwner(t.Context(), conn, func() (User, bool, error) {
			calls++
			if calls <= len(c.failures) {
				return Root, false, c.failures[calls-1]
			}
			return owner, true, nil
		})

		rightError := errors.Is(err, c.want) && errors.Is(err, ErrHidden) == (c.want == ErrHidden)
		if !rightError || (err == nil && u != owner) {
			t.Errorf("%s: got user %d and the error %v, want the error %v", name, u, err, c.want)
		}
	}

	nowhere := netip.MustParseAddrPort("127.0.0.1:1")
	if _, known, err := socketOwner(addrPort(conn.LocalAddr()), nowhere, func() error { return nil }); known || err == nil {
		t.Error("a socket that does not exist counts as listed, so the lookup of a hidden one would wait until it times out")
	}
}
