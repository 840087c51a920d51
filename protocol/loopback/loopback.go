// Package loopback identifies the local OS user at the other end of a loopback TCP connection or a Unix socket. It
// queries the kernel, so it needs no cooperation from the peer.
//
// Ports that require no password use the result for access control, so the package never guesses. If the kernel
// cannot identify the user with certainty, the result is an error.
package loopback

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/user"
	"strconv"
	"syscall"
	"time"
)

// User is the numeric ID (UID) of a local OS user.
type User int

// Root is the superuser.
const Root User = 0

// Self returns the effective user of this process.
func Self() User { return User(os.Geteuid()) }

// String returns the user's name, or the UID if it has no name.
func (u User) String() string {
	number := strconv.Itoa(int(u))
	if known, err := user.LookupId(number); err == nil {
		return known.Username
	}
	return number
}

// UntrustedError is the error for a local user who is not allowed to use a port.
type UntrustedError struct{ User User }

func (s *UntrustedError) Error() string {
	if Self() == Root {
		return fmt.Sprintf("access is allowed only for root (the server's user), not for user %s", s.User)
	}
	return fmt.Sprintf("access is allowed only for root and the server's user (%s), not for user %s", Self(), s.User)
}

// Trust returns nil if the peer of conn is root or the user running this process. These two users are trusted
// because they can already read all of the process's data. For any other user, it returns an *UntrustedError. If
// the user cannot be identified, it returns the error from Peer.
func Trust(ctx context.Context, conn net.Conn) error {
	u, err := Peer(ctx, conn)
	if err == nil && u != Self() && u != Root {
		err = &UntrustedError{u}
	}
	return err
}

// Reasons why the peer's user cannot be identified. Every error returned by Peer wraps one of them.
var (
	ErrRemote  = errors.New("the connection comes from another machine")
	ErrClosed  = errors.New("the connection was closed")
	ErrUnknown = errors.New("cannot identify the OS user at the other end of the connection")
)

// Peer returns the OS user who owns the socket at the other end of conn. A server's socket has no owner until the
// server accepts the connection. If this process is the client, Peer therefore waits until the server has accepted
// or ctx is done.
func Peer(ctx context.Context, conn net.Conn) (User, error) {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return 0, ErrUnknown
	}

	switch conn.LocalAddr().(type) {
	case *net.UnixAddr:
		return peerOfUnix(socket)
	case *net.TCPAddr:
	default:
		return 0, ErrUnknown
	}

	here, there := addrPort(conn.LocalAddr()), addrPort(conn.RemoteAddr())
	if !there.Addr().IsLoopback() {
		return 0, ErrRemote
	}

	for pause := 50 * time.Microsecond; ; pause = min(2*pause, 20*time.Millisecond) {
		u, known, err := socketOwner(there, here)
		// The lookup is valid only if our end is still open afterward. Once our end has closed, a new connection
		// can reuse the same addresses and ports. The lookup may then have found that connection, which can belong
		// to a different user.
		if open, err := established(socket); err != nil || !open {
			return 0, ErrClosed
		}
		if err != nil {
			return 0, fmt.Errorf("%w: %w", ErrUnknown, err)
		}
		if known {
			return u, nil
		}

		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return 0, ErrUnknown
		}
	}
}

// addrPort returns a TCP address in a normalized form that can be compared with ==.
func addrPort(a net.Addr) netip.AddrPort {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.AddrPort{}
	}
	end := tcp.AddrPort()
	return netip.AddrPortFrom(end.Addr().Unmap().WithZone(""), end.Port())
}
