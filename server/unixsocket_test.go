package server

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"seqd/cmd/e2e/harness/ports"
)

// TestListenUnix checks that the socket and its lock file match PostgreSQL's, and that closing the listener removes
// both.
func TestListenUnix(t *testing.T) {
	dir := ports.SocketDir(t)
	path := filepath.Join(dir, ".s.PGSQL.5433")

	l, err := ListenUnix(dir, 5433, false)
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != os.ModeSocket|0o777 {
		t.Errorf("%v, %v", info, err)
	}
	if text, err := os.ReadFile(path + ".lock"); err != nil || string(text) != fmt.Sprintln(os.Getpid()) {
		t.Errorf("the lock file holds %q, %v", text, err)
	}
	if _, err := ListenUnix(dir, 5433, false); err == nil {
		t.Error("a live server's socket was replaced")
	}

	startOn(t, Config{}, l).login(v30)
	_ = l.Close()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("files were not removed: %v, %v", left, err)
	}
}

// TestListenUnixStaleFiles checks that the files of a dead server are replaced, and that those of a running server
// are not.
func TestListenUnixStaleFiles(t *testing.T) {
	// Both processes are this program, and exit at once. The PID of the second stays in use until the call of Wait.
	over := exec.Command(os.Args[0], "-test.run=^$")
	live := exec.Command(os.Args[0], "-test.run=^$")
	if err := over.Run(); err != nil {
		t.Fatal(err)
	}
	if err := live.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = live.Process.Kill()
		_ = live.Wait()
	}()

	for _, c := range []struct {
		name     string
		pid      int // PID in the lock file; 0 means no lock file
		socket   string
		alone    bool // no other server can use the directory
		replaced bool
	}{
		{"dead", over.Process.Pid, "left", false, true},
		{"without a lock", 0, "left", false, true},
		{"starting", live.Process.Pid, "none", false, false},
		{"dead before a reboot, its process ID is another program's", live.Process.Pid, "left", false, true},
		{"the same without a socket, in the data directory", live.Process.Pid, "none", true, true},
		{"in another container", over.Process.Pid, "listening", false, false},
		{"listening without a lock", 0, "listening", false, false},
	} {
		dir := ports.SocketDir(t)
		path := filepath.Join(dir, ".s.PGSQL.1")
		other, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
		if err != nil {
			t.Fatal(err)
		}
		defer other.Close()

		if c.socket != "listening" {
			other.SetUnlinkOnClose(c.socket == "none")
			_ = other.Close()
		}

		if c.pid != 0 {
			if err := os.WriteFile(path+".lock", fmt.Appendln(nil, c.pid), 0o600); err != nil {
				t.Fatal(err)
			}
		}

		l, err := ListenUnix(dir, 1, c.alone)
		if (err == nil) != c.replaced {
			t.Errorf("%s: %v", c.name, err)
		}

		if err == nil {
			_ = l.Close()
		} else if _, err := os.Lstat(path); err != nil && c.socket != "none" {
			t.Errorf("%s: the socket is gone: %v", c.name, err)
		}
	}
}
