package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

// TestAsyncIOCanBeDisabled puts the same load on two servers. A server uses AIO only while it is busy, so the one with
// default flags shows that the load is sufficient.
func TestAsyncIOCanBeDisabled(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	var conns []*pgx.Conn
	start := func(args ...string) *seqdserver.Server {
		s := seqdserver.ForTest(t, seqdserver.Options{
			DataDir: t.TempDir(),
			Args:    args,
			Prefix:  []string{"env", "-u", "GOMAXPROCS"},
		})
		conn, err := pgx.Connect(ctx, s.DSN())
		must.OK(t, err)
		t.Cleanup(func() { seqdserver.Disconnect(conn.PgConn()) })
		conns = append(conns, conn)
		return s
	}

	onBoth := func(sql string) {
		for _, conn := range conns {
			_, err := conn.Exec(ctx, sql)
			must.OK(t, err)
		}
	}

	// Both interfaces map a ring into the process, where it stays.
	uses := func(s *seqdserver.Server, ring string) bool {
		maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", s.PID()))
		must.OK(t, err)
		return strings.Contains(string(maps), "["+ring+"]")
	}

	control := start()
	disabled := start("--io-uring=false")
	onBoth("CREATE EXTENSION seqd_keys; CREATE SEQUENCE s")

	for began, unused := time.Now(),
		time.Now(); time.Since(unused) < 500*time.Millisecond; time.Sleep(time.Millisecond) {
		onBoth("SELECT nextval('s', 'key')")
		if uses(disabled, "aio") || uses(disabled, "io_uring") {
			t.Fatal("the server uses asynchronous I/O despite --io-uring=false")
		}

		if !uses(control, "aio") {
			unused = time.Now()
			if unused.Sub(began) > 5*time.Second {
				testskip.Missing(t, testskip.IOURing,
					errors.New("AIO is not available, or the machine is too slow for the server to use it"))
			}
		}
	}
}
