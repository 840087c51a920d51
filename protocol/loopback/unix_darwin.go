package loopback

import (
	"fmt"

	"golang.org/x/sys/unix"
)

func unixPeerUser(fd int) (User, error) {
	c, err := unix.GetsockoptXucred(fd, unix.SOL_LOCAL, unix.LOCAL_PEERCRED)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	return User(c.Uid), nil
}

// sharesNetwork always returns nil, because macOS has no network namespaces.
func sharesNetwork(int) error { return nil }
