package daemon

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/ports"
	"seqd/server"
)

// TestStartupListener checks that clients and systemd learn what the node is waiting for, and that the listener is
// usable again afterward.
func TestStartupListener(t *testing.T) {
	systemd, err := net.ListenUnixgram("unixgram", &net.UnixAddr{
		Name: filepath.Join(ports.SocketDir(t), "notify"),
		Net:  "unixgram",
	})
	if err != nil {
		t.Fatal(err)
	}
	defer systemd.Close()

	t.Setenv("NOTIFY_SOCKET", systemd.LocalAddr().String())
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	l := &startupListener{listeners: server.Listeners{listener}, logger: slog.New(slog.DiscardHandler)}
	l.open("it looks for a")
	l.waitForOthers("it looks for b")
	told := make([]byte, 100)

	n, err := systemd.Read(told)
	if want := "READY=1\nSTATUS=it looks for b"; err != nil || string(told[:n]) != want {
		t.Errorf("systemd received %q, %v; want READY=1 and the status", told[:n], err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()

	_, err = pgx.Connect(ctx, "postgres://postgres@"+listener.Addr().String()+"/postgres?sslmode=prefer")
	var refusal *pgconn.PgError
	if !errors.As(err, &refusal) || refusal.Code != "57P03" ||
		!strings.HasSuffix(refusal.Message, "starting up: it looks for b") {
		t.Errorf("got %v, want 57P03 (cannot_connect_now) with the startup status", err)
	}

	l.close()
	l.open("too late")
	accepted := make(chan error, 1)
	go func() {
		conn, err := listener.Accept()
		if err == nil {
			err = conn.Close()
		}
		accepted <- err
	}()

	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	if err := <-accepted; err != nil {
		t.Errorf("Accept failed after the startup listener released the socket: %v", err)
	}
}
