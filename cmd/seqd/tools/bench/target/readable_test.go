package target

import (
	"context"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/protocol/connstring"

	"seqd/cmd/e2e/harness/ports"
)

// TestReadableConnectionError checks that a connection error is one line, without pgconn's list of attempts.
func TestReadableConnectionError(t *testing.T) {
	_, err := pgconn.Connect(context.Background(), "postgres://u:secret@"+ports.AddrForTest(t))
	if err == nil {
		t.Fatal("the connection succeeded, want an error")
	}

	got := readable(err, connstring.Shown{}).Error()
	if !strings.HasPrefix(got, "cannot connect: dial tcp 127.0.0.1:") ||
		strings.Count(got, "dial") != 1 || strings.Contains(got, "secret") {
		t.Error(got)
	}
}

func TestReadableTimeout(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections but never responds
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	_, err = pgconn.Connect(context.Background(),
		"host=127.0.0.1 user=u connect_timeout=1 port="+strconv.Itoa(l.Addr().(*net.TCPAddr).Port))
	if err == nil {
		t.Fatal("the connection succeeded, want a timeout")
	}
	if got := readable(err, connstring.Shown{}).Error(); got != "timed out waiting for the server" {
		t.Error(got)
	}
}

func TestInvisibleCharacterIsRejected(t *testing.T) {
	if _, err := ParseDSN("postgres://u@127.0.0.1/shop\u00a0"); err == nil || !strings.Contains(err.Error(), "U+00A0") {
		t.Error(err)
	}
}

// TestReadableRefusal checks that the line keeps the server's advice on how to log in.
func TestReadableRefusal(t *testing.T) {
	config, err := pgconn.ParseConfig("host=127.0.0.1 sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}

	config.DialFunc = func(context.Context, string, string) (net.Conn, error) {
		return nil, &pgconn.PgError{Severity: "FATAL", Code: "28000", Message: "refused", Hint: "Use sudo."}
	}
	_, err = pgconn.ConnectConfig(t.Context(), config)
	if got := readable(err, connstring.Shown{}).Error(); !strings.HasSuffix(got, "(SQLSTATE 28000). Use sudo.") {
		t.Error(got)
	}
}
