package auth

import (
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/ports"
	"seqd/server"
)

// TestPeerMismatch checks that a peer rule refuses a client whose OS user does not match the role.
func TestPeerMismatch(t *testing.T) {
	r := start(t, "local all all peer\nhost all all all trust\n", "", nil)
	dir := ports.SocketDir(t)
	listener, err := net.Listen("unix", filepath.Join(dir, ".s.PGSQL.5433"))
	if err != nil {
		t.Fatal(err)
	}

	s := server.New(server.Config{
		Handler:       idle{},
		Authenticator: r.Authenticator,
		Logger:        slog.New(slog.DiscardHandler),
	})
	go func() { _ = s.Serve(listener) }() // ends with Shutdown
	t.Cleanup(func() { _ = s.Shutdown(t.Context()) })

	_, err = pgconn.Connect(t.Context(), "host="+dir+" port=5433 user=joe dbname=d sslmode=disable")
	if err == nil || !strings.Contains(err.Error(), `Peer authentication failed for user "joe"`) {
		t.Error(err)
	}
	if got := r.outcome(attempt{user: "joe", plain: true}); got != "in" {
		t.Errorf("a TCP login returned %s, want success: the local rule must not match it", got)
	}
}
