//go:build !linux && !darwin

package loopback

import (
	"errors"
	"net/netip"
	"syscall"
)

// socketOwner always fails, because looking up the owner of a socket is not supported on this platform.
func socketOwner(_, _ netip.AddrPort, _ func() error) (User, bool, error) {
	return 0, false, errors.ErrUnsupported
}

func established(syscall.Conn) (bool, error) { return true, nil }
