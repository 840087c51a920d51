package loopback

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// unixPeerUser returns the peer's user from SO_PEERCRED. See unix(7).
func unixPeerUser(fd int) (User, error) {
	c, err := unix.GetsockoptUcred(fd, unix.SOL_SOCKET, unix.SO_PEERCRED)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrUnknown, err)
	}

	// The kernel reports all users from outside this user namespace as a single "overflow UID", usually that of
	// "nobody". That UID is ambiguous unless this namespace includes all users, so accept it only in that case.
	overflow, unreadable := overflowUID.get()
	if unreadable != nil || uint64(c.Uid) == overflow {
		if users, err := os.ReadFile("/proc/self/uid_map"); err != nil || !allUsersMapped(string(users)) {
			return 0, fmt.Errorf("%w: %w", ErrUnknown, cmp.Or(unreadable, err, errOutsider))
		}
	}

	return User(c.Uid), nil
}

// allUsersMapped reports whether uidMap maps every UID to itself, as in the initial user namespace. See
// user_namespaces(7).
func allUsersMapped(uidMap string) bool {
	return strings.Join(strings.Fields(uidMap), " ") == fmt.Sprint("0 0 ", uint32(math.MaxUint32))
}

// sharesNetwork returns an error unless the peer is in this process's network namespace. It checks the namespace of
// the accepted socket, which the kernel creates in the client's namespace.
func sharesNetwork(fd int) error {
	there, err := unix.GetsockoptUint64(fd, unix.SOL_SOCKET, unix.SO_NETNS_COOKIE)
	if err != nil { // SO_NETNS_COOKIE requires Linux 5.14
		return fmt.Errorf("%w: %w", ErrUnknown, err)
	}

	here, err := ownNetwork.get()
	if err == nil && here != there {
		err = errOtherNetwork
	}

	return err
}
