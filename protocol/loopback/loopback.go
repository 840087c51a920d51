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

// Trust returns nil if the peer of conn is root or the user running this process. If the user cannot be identified, it
// returns the error from Peer, and otherwise the result of TrustUser.
func Trust(ctx context.Context, conn net.Conn) error {
	u, err := Peer(ctx, conn)
	if err != nil {
		return err
	}
	return TrustUser(u, conn)
}

// TrustUser returns nil if u, the peer of conn, is root or the user running this process. These two users are trusted
// because they can already read all of the process's data. For any other user, it returns an *UntrustedError.
//
// It also rejects the client of a Unix socket that is known to be in another network namespace, because such a client
// could not have connected over loopback TCP.
func TrustUser(u User, conn net.Conn) error {
	if u != Self() && u != Root {
		return &UntrustedError{u}
	}
	if err := SameNetwork(conn); !errors.Is(err, ErrUnknown) {
		return err
	}

	return nil
}

// Reasons why the peer's user cannot be identified. Every error returned by Peer wraps one of them.
var (
	ErrRemote  = errors.New("the connection comes from another machine")
	ErrClosed  = errors.New("the connection was closed")
	ErrUnknown = errors.New("cannot identify the OS user at the other end of the connection")
	// ErrHidden is the case of ErrUnknown in which the system does not show the other TCP socket to this process, as on
	// macOS 27 and in some sandboxes. The peer of a Unix socket can still be identified there.
	ErrHidden = fmt.Errorf("%w, because this system hides the owners of TCP sockets", ErrUnknown)
)

// These errors of socketOwner have a special meaning. Any other one, except a shortage, says that the system offers no
// lookup.
var (
	errNotListed = errors.New("the kernel does not list the socket")
	errOutsider  = errors.New("the user belongs to another user namespace")
)

// maxMisses is the number of lookups that must miss the other end of an open connection before it counts as hidden. A
// single one can miss it while the kernel's list changes.
const maxMisses = 3

// Peer returns the OS user who owns the socket at the other end of conn. A server's socket has no owner until the
// server accepts the connection. If this process is the client, Peer therefore waits until the server has accepted
// or ctx is done.
//
// Some lookups must scan all of the system's connections, which takes milliseconds. Peer calls ctx.Done before it does
// that, as it does before it waits, so that an event loop can move on. It never scans for a closed connection.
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

	here := addrPort(conn.LocalAddr())
	there := addrPort(conn.RemoteAddr())
	if !there.Addr().IsLoopback() {
		return 0, ErrRemote
	}

	beforeScan := func() error {
		if open, err := established(socket); err != nil || !open {
			return ErrClosed
		}
		ctx.Done()
		return nil
	}

	return awaitOwner(ctx, socket, func() (User, bool, error) { return socketOwner(there, here, beforeScan) })
}

// awaitOwner repeats the lookup of a TCP socket's other end until the result is certain.
func awaitOwner(ctx context.Context, socket syscall.Conn, lookup func() (u User, known bool, err error)) (User, error) {
	misses := 0
	for pause := 50 * time.Microsecond; ; pause = min(2*pause, 20*time.Millisecond) {
		u, known, err := lookup()
		// The lookup is valid only if our end is still open afterward. Once our end has closed, a new connection
		// can reuse the same addresses and ports. The lookup may then have found that connection, which can belong
		// to a different user.
		if open, err := established(socket); err != nil || !open {
			return 0, ErrClosed
		}

		switch {
		case errors.Is(err, errNotListed):
			misses++
			if misses == maxMisses {
				return 0, ErrHidden
			}
		case errors.Is(err, errOutsider) || isShortage(err):
			return 0, fmt.Errorf("%w: %w", ErrUnknown, err)
		case err != nil:
			return 0, fmt.Errorf("%w (%w)", ErrHidden, err)
		case known:
			return u, nil
		}

		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return 0, ErrUnknown
		}
	}
}

// isShortage reports whether a lookup has failed only for lack of file descriptors or memory.
func isShortage(err error) bool {
	errno, _ := errors.AsType[syscall.Errno](err)
	return errno == syscall.EMFILE || errno == syscall.ENFILE || errno == syscall.ENOMEM || errno == syscall.ENOBUFS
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
