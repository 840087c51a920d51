package bench

import (
	"fmt"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/bouncer"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// TestBehindPooler checks that each protocol works behind PgBouncer or is rejected with a remedy, and leaves
// nothing behind.
func TestBehindPooler(t *testing.T) {
	t.Parallel()

	pg := pgserver.ForTest(t, pgserver.Options{})
	for _, pool := range []struct {
		mode     string
		size     int
		settings []string
	}{
		{"transaction", 1, nil},
		{"transaction", 3, []string{"server_round_robin = 1", "min_pool_size = 3"}},
		{"statement", 2, nil},
		{"session", 5, nil},
	} {
		dsn := fmt.Sprintf("postgres://postgres@127.0.0.1:%d/postgres?sslmode=disable",
			bouncer.ForTest(t, pg.Port, pool.mode, pool.size, pool.settings...).Port)
		for _, protocol := range []string{"simple,extended", "prepared", "pipelined"} {
			c := newCommand(t, "--rounds=3", "--duration=10ms", "--clients=2", "--cache=1,100000",
				"--session=long,discard:5", "--protocol="+protocol, dsn)
			code := c.code(t)
			rejected := pool.mode != "session" && protocol != "simple,extended"
			if (code != 0) != rejected || strings.Contains(c.errOut.String(), "pass --protocol extended") != rejected ||
				(c.out.Len() == 0) != rejected {
				t.Errorf("%v, %s: exit code %d\n%s%s", pool, protocol, code, &c.errOut, &c.out)
			}

			for range pool.size {
				const left = "SELECT (SELECT count(*) FROM pg_prepared_statements) + (SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'seqd%')"
				if n := sqltest.Run(t, dsn, left).First(); n != "0" {
					t.Errorf("%v, %s: %s objects are left", pool, protocol, n)
				}
			}
		}
	}
}
