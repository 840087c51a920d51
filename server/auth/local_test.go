package auth

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/otheruser"
	"seqd/cmd/e2e/harness/ports"
	"seqd/server"
)

// TestLocal checks that Unix socket clients match only "local" rules, and that without rules the server's own
// user needs no password.
func TestLocal(t *testing.T) {
	self := otheruser.Current(t)

	for _, c := range []struct{ rules, maps, password, refusal string }{
		{rules: ""},
		{rules: "local all all trust"},
		{rules: "local all all scram-sha-256", password: "secret"},
		{rules: "local all all md5", password: "wrong", refusal: "28P01 password authentication failed"},
		{rules: "local all all reject", refusal: `28000 pg_hba.conf rejects connection for host "[local]"`},
		{rules: "host all all all trust", refusal: `28000 no pg_hba.conf entry for host "[local]"`},
		{rules: "local all all peer", refusal: `28000 Peer authentication failed for user "joe"`},
		{rules: "local all all peer map=m", maps: "m " + self.Username + " joe"},
	} {
		s := start(t, c.rules, c.maps, nil)
		dir := ports.SocketDir(t)

		l, err := server.ListenUnix(dir, 5433, false)
		if err != nil {
			t.Fatal(err)
		}

		go func() { _ = s.Serve(l) }() // ends with Shutdown
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		conn, err := pgconn.Connect(ctx, "host="+dir+" port=5433 user=joe dbname=d password="+c.password)
		cancel()

		got := ""
		if e := (*pgconn.PgError)(nil); errors.As(err, &e) {
			got = e.Code + " " + e.Message
		} else if err != nil {
			got = err.Error()
		} else {
			_ = conn.Close(t.Context())
		}

		if (got == "") != (c.refusal == "") || !strings.HasPrefix(got, c.refusal) {
			t.Errorf("%q: got %q, want %q", c.rules, got, c.refusal)
		}
	}
}
