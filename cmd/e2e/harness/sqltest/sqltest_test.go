package sqltest_test

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

// recorder is a test that only records whether it has failed.
type recorder struct {
	testing.TB
	failed bool
}

func (r *recorder) Errorf(string, ...any) { r.failed = true }

func (r *recorder) Fatalf(string, ...any) {
	r.failed = true
	runtime.Goexit()
}

func TestAssertionsCanFail(t *testing.T) {
	dsn := seqdserver.ForTest(t, seqdserver.Options{}).DSN()
	const failing = "SELECT 1/0"

	for name, assert := range map[string]func(*sqltest.Conn){
		"Exec":             func(c *sqltest.Conn) { c.Exec("SELECT 1; " + failing) },
		"Rows":             func(c *sqltest.Conn) { c.Rows(failing) },
		"Output":           func(c *sqltest.Conn) { c.Output(failing) },
		"Run":              func(c *sqltest.Conn) { sqltest.Run(c.T, dsn, failing) },
		"Column":           func(c *sqltest.Conn) { sqltest.Column[int](c, failing) },
		"no value":         func(c *sqltest.Conn) { sqltest.Value[int](c, "SELECT 1 WHERE false") },
		"wrong code":       func(c *sqltest.Conn) { c.WantCode(failing, "42601") },
		"missing error":    func(c *sqltest.Conn) { c.WantCode("SELECT 1", "22012") },
		"unexpected error": func(c *sqltest.Conn) { c.WantCode(failing, "") },
		"timeout": func(c *sqltest.Conn) {
			c.Timeout = time.Millisecond
			c.WantCode("SELECT pg_sleep(30)", "")
		},
	} {
		r := &recorder{TB: t}
		conn := sqltest.Connect(t, dsn).For(r)

		var wg sync.WaitGroup
		wg.Go(func() { assert(conn) })
		wg.Wait()

		if !r.failed {
			t.Errorf("%s: the assertion passed, want a failure", name)
		}
	}
}

func TestResults(t *testing.T) {
	conn := sqltest.Connect(t, seqdserver.ForTest(t, seqdserver.Options{}).DSN())
	conn.WantCode("SELECT 1/0", "22012")

	const script = "SELECT 1; VALUES (2, 3), (4, 5)"
	if got := fmt.Sprint(conn.Rows(script)); got != "[[2 3] [4 5]]" {
		t.Errorf("Rows returned %s, want the rows of the last statement", got)
	}
	if got := conn.Output(script); got != "1 2 3 4 5" {
		t.Errorf("Output returned %q, want the values of both statements", got)
	}
}

func TestRetryTimesOut(t *testing.T) {
	if err := sqltest.Retry(0, func() error { return io.EOF }); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want the last error", err)
	}
}
