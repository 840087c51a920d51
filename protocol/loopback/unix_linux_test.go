package loopback

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/testskip"
)

// helperSocket is the environment variable that makes the test binary act as a client process and connect to the
// given socket.
const helperSocket = "LOOPBACK_TEST_SOCKET"

func init() {
	path := os.Getenv(helperSocket)
	if path == "" {
		return
	}

	conn, err := net.Dial("unix", path)
	if err != nil {
		os.Exit(1)
	}

	_, _ = conn.Read(make([]byte, 1)) // stay connected until the test has finished its checks
	os.Exit(0)
}

// TestUnixPeer checks that the user and the network namespace of a Unix socket client are identified.
func TestUnixPeer(t *testing.T) {
	for name, c := range map[string]struct {
		attr    *syscall.SysProcAttr
		user    User
		network error
	}{
		"the same user":   {nil, Self(), nil},
		"another user":    {&syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 4321, Gid: 4321}}, 4321, nil},
		"another network": {&syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}, Self(), errOtherNetwork},
	} {
		t.Run(name, func(t *testing.T) {
			conn := acceptChild(t, c.attr)
			if u, err := Peer(t.Context(), conn); err != nil || u != c.user {
				t.Errorf("Peer = %v, %v; want %v", u, err, c.user)
			}

			err := SameNetwork(conn)
			if errors.Is(err, syscall.ENOPROTOOPT) {
				testskip.Missing(t, testskip.Sockets,
					errors.New("the network namespace of a socket is known only since Linux 5.14"))
			}
			if !errors.Is(err, c.network) {
				t.Errorf("SameNetwork = %v, want %v", err, c.network)
			}

			if err := Trust(t.Context(), conn); (err == nil) != (c.attr == nil) {
				t.Errorf("Trust = %v", err)
			}
		})
	}
}

// acceptChild returns a connection from a child process. It skips the test if attr needs a privilege that is missing.
func acceptChild(t *testing.T, attr *syscall.SysProcAttr) net.Conn {
	dir := ports.SocketDir(t)
	path := filepath.Join(dir, "s")
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	must.OK(t, err)
	defer l.Close()

	must.OK(t, errors.Join(os.Chmod(dir, 0o777), os.Chmod(path, 0o777), l.SetDeadline(time.Now().Add(time.Minute))))

	// Other users cannot access the test binary's directory, so pass it as an open file.
	self, err := os.Open("/proc/self/exe")
	must.OK(t, err)
	defer self.Close()

	cmd := exec.Command("/proc/self/fd/3")
	cmd.ExtraFiles = []*os.File{self}
	cmd.SysProcAttr = attr
	cmd.Dir = dir // Start then fails if the other user cannot reach TMPDIR.
	cmd.Env = []string{helperSocket + "=" + path}

	err = cmd.Start()
	if err != nil && attr != nil {
		testskip.Missing(t, testskip.Root,
			fmt.Errorf("cannot start a process as another user or in a new namespace: %w", err))
	}
	must.OK(t, err)
	t.Cleanup(func() { _ = cmd.Wait() })

	conn, err := l.Accept()
	must.OK(t, err)
	t.Cleanup(func() { _ = conn.Close() })

	return conn
}
