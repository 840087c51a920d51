package target

import (
	"context"
	"errors"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

// A case must not see the sessions of the previous case, however long they take to close. Here they
// never close by themselves.
func TestFreshServerHasNoSessions(t *testing.T) {
	for name, start := range map[string]func() (Target, error){
		"postgres": func() (Target, error) { return NewPostgres() },
		"seqd":     func() (Target, error) { return NewSeqd() },
		"cluster":  func() (Target, error) { return NewCluster(false, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			if name == "postgres" {
				pgserver.Require(t)
			}

			servers, err := start()
			must.OK(t, err)
			defer func() { must.OK(t, servers.Close()) }()

			for i := range testskip.Size(t, 3, 20) {
				env, err := servers.Fresh(false)
				must.OK(t, err)
				conn, err := pgconn.Connect(t.Context(), "postgres://postgres@"+env.Addr()+"/postgres?sslmode=disable")
				must.OK(t, err)
				defer conn.Close(context.Background())

				backends, err := column(t.Context(), conn,
					"CREATE SEQUENCE s; SELECT numbackends FROM pg_stat_database WHERE datname = current_database()")
				must.OK(t, errors.Join(err, env.Close()))

				if backends[0] != "1" {
					t.Fatalf("case %d sees %s sessions, want only its own", i+1, backends[0])
				}
			}
		})
	}
}
