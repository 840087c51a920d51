package server

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// unixSocket is a Unix socket listener that removes its lock file when it is closed.
type unixSocket struct {
	*net.UnixListener
	lock string
}

// Close implements net.Listener. A second call does not remove the lock file, which may belong to another server by
// then.
func (u *unixSocket) Close() error {
	if err := u.UnixListener.Close(); err != nil {
		return err
	}
	return os.Remove(u.lock)
}

// ListenUnix listens on the Unix socket .s.PGSQL.<port> in dir, where PostgreSQL clients expect it. It also creates
// the lock file that marks the socket as in use. Files left by a dead server are replaced.
//
// Pass true as the last argument if no other server can use the directory. Any existing lock file is then treated
// as stale.
func ListenUnix(dir string, port int, alone bool) (net.Listener, error) {
	path := filepath.Join(dir, ".s.PGSQL."+strconv.Itoa(port))
	lock := path + ".lock"
	if alone {
		_ = os.Remove(lock) // if this fails, takeLock reports the problem
	}
	if err := takeLock(lock, path); err != nil {
		return nil, err
	}

	l, err := listenForAll(path)
	if err != nil {
		return nil, errors.Join(err, os.Remove(lock))
	}

	return &unixSocket{UnixListener: l, lock: lock}, nil
}

// listenForAll creates a socket that any user may connect to. It sets the permissions through the umask, because a
// later chmod would be unsafe. In a world-writable directory, another user could replace the socket before the
// chmod runs.
func listenForAll(path string) (*net.UnixListener, error) {
	if err := checkUnused(path); err != nil {
		return nil, err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	previous := syscall.Umask(0)
	defer syscall.Umask(previous)

	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if errors.Is(err, syscall.EINVAL) {
		err = fmt.Errorf("%w: the path may be too long for a socket", err)
	}

	return l, err
}

// takeLock creates the lock file for a socket. It fails if a running server holds the lock or is listening on the
// socket.
func takeLock(lock, socket string) error {
	for range 3 { // retry, because another server may be racing for the lock
		f, err := os.OpenFile(lock, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err == nil {
			return writeLock(f)
		}
		if !errors.Is(err, fs.ErrExist) {
			return err
		}

		if err := checkStale(lock); err != nil && !socketAbandoned(socket) {
			return err
		}
		if err := checkUnused(socket); err != nil {
			return err
		}
		if err := os.Remove(lock); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}

	return fmt.Errorf("cannot create lock file %q: another server is creating it at the same time", lock)
}

// writeLock writes the process ID to a new lock file and closes it. After a failure, it removes the file.
func writeLock(f *os.File) error {
	_, err := fmt.Fprintln(f, os.Getpid())
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

// A server creates its lock file shortly before it starts listening, so a socket that refuses connections may
// belong to a server that is still starting. startupGrace is how long to wait for such a server, and probeInterval
// is how often its socket is tried in the meantime.
const (
	startupGrace  = 500 * time.Millisecond
	probeInterval = 50 * time.Millisecond
)

// socketAbandoned reports whether the socket file exists but keeps refusing connections for longer than
// startupGrace. Its server is then assumed to be dead, even if a process with the PID in the lock file exists.
// After a reboot, that PID may belong to an unrelated process.
func socketAbandoned(socket string) bool {
	begun := time.Now()
	for {
		conn, err := net.DialTimeout("unix", socket, time.Second)
		if err == nil {
			_ = conn.Close()
		}
		if !errors.Is(err, syscall.ECONNREFUSED) {
			return false
		}
		if time.Since(begun) > startupGrace {
			return true
		}

		time.Sleep(probeInterval)
	}
}

// checkUnused returns an error if a process is listening on the socket. This detects a server in another container,
// whose PID is not visible here.
func checkUnused(socket string) error {
	conn, err := net.DialTimeout("unix", socket, time.Second)
	switch {
	case err == nil:
		_ = conn.Close()
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return nil
	case errors.Is(err, syscall.EINVAL):
		return nil // the path is too long; Listen will report that
	}

	return fmt.Errorf("another server is already listening on socket %q", socket)
}

// checkStale returns nil if the lock file is stale, meaning that the process that created it has exited. A lock
// file with the PID of this process or of its parent is also stale, because the PID must have been reused.
func checkStale(lock string) error {
	text, err := os.ReadFile(lock)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	first, _, _ := strings.Cut(string(text), "\n")
	pid, err := strconv.Atoi(strings.TrimSpace(first))
	switch {
	case err != nil || pid <= 0:
		return fmt.Errorf("lock file %q does not contain a process ID; remove the file unless another server is starting",
			lock)
	case pid == os.Getpid() || pid == os.Getppid() || errors.Is(syscall.Kill(pid, 0), syscall.ESRCH):
		return nil
	}

	return fmt.Errorf("lock file %q is held by process %d, which is still running", lock, pid)
}
