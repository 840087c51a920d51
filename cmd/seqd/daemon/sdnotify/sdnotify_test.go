package sdnotify

import (
	"net"
	"path/filepath"
	"runtime"
	"testing"

	"seqd/cmd/e2e/harness/ports"
)

func TestSend(t *testing.T) {
	t.Setenv("NOTIFY_SOCKET", "")
	if err := Send(Ready); err != nil {
		t.Errorf("Send without a notification socket returned %v, want nil", err)
	}

	path := filepath.Join(ports.SocketDir(t), "notify")
	t.Setenv("NOTIFY_SOCKET", path)
	if err := Send(Ready); err == nil {
		t.Error("Send to a socket with no listener succeeded, want an error")
	}

	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	if err := Send(Ready, Status("one\ntwo")); err != nil {
		t.Fatal(err)
	}

	b := make([]byte, 100)
	n, err := l.Read(b)
	if want := "READY=1\nSTATUS=one two"; err != nil || string(b[:n]) != want {
		t.Errorf("got %q, %v, want %q", b[:n], err, want)
	}
}

func TestSendToManagerThatDoesNotRead(t *testing.T) {
	path := filepath.Join(ports.SocketDir(t), "notify")
	t.Setenv("NOTIFY_SOCKET", path)

	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	for err == nil {
		err = Send(Stopping)
	}

	if runtime.GOOS == "linux" && err != errNotRead { // Other systems return an error instead of blocking.
		t.Errorf("got %v, want %v", err, errNotRead)
	}
}
