package loopback

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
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
	dir, err := os.MkdirTemp("", "s")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)

	path := filepath.Join(dir, "s")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	tests := []struct {
		name string
		user uint32
		attr syscall.SysProcAttr
		near error
	}{
		{"the same user", 0, syscall.SysProcAttr{}, nil},
		{"another user", 4321, syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 4321, Gid: 4321}}, nil},
		{"another network", 0, syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}, errOtherNetwork},
	}

	if os.Geteuid() != 0 { // only root can switch users or namespaces
		tests = tests[:1]
		tests[0].user = uint32(os.Geteuid())
	}

	for _, c := range tests {
		for _, open := range []string{dir, path} {
			if err := os.Chmod(open, 0o777); err != nil {
				t.Fatal(err)
			}
		}

		// Other users cannot access the test binary's directory, so pass it as an open file.
		self, err := os.Open("/proc/self/exe")
		if err != nil {
			t.Fatal(err)
		}

		cmd := exec.Command("/proc/self/fd/3")
		cmd.ExtraFiles, cmd.SysProcAttr, cmd.Env = []*os.File{self}, &c.attr, []string{helperSocket + "=" + path}
		if err := cmd.Start(); err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}

		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if u, err := Peer(t.Context(), conn); err != nil || u != User(c.user) {
			t.Errorf("%s: %v, %v", c.name, u, err)
		}
		if err := SameNetwork(conn); !errors.Is(err, c.near) {
			t.Errorf("%s: %v", c.name, err)
		}

		_ = conn.Close()
		_ = cmd.Wait()
		_ = self.Close()
	}
}
