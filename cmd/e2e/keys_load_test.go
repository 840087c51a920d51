package e2e

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// keyClient is a session that loads and deletes keys, and compares results and errors as text.
type keyClient struct{ *sqltest.Conn }

func connectKeys(t *testing.T, s *seqdserver.Server) keyClient {
	t.Helper()
	return keyClient{sqltest.Connect(t, s.DSN())}
}

func startKeys(t *testing.T, args ...string) (*seqdserver.Server, keyClient) {
	t.Helper()
	s := seqdserver.ForTest(t, seqdserver.Options{DataDir: t.TempDir(), Args: args})
	c := connectKeys(t, s)
	c.expect("CREATE EXTENSION seqd_keys; CREATE SEQUENCE s; CREATE SEQUENCE later; CREATE SEQUENCE live", "[]")
	return s, c
}

// outcome returns the rows of the last statement, or the error with its detail and hint.
func (c keyClient) outcome(sql string) string {
	rows, err := c.TryRows(sql)
	if err != nil {
		return keyError(err)
	}
	return fmt.Sprint(rows)
}

func keyError(err error) string {
	if e, ok := err.(*pgconn.PgError); ok {
		return strings.Join([]string{e.Code, e.Message, e.Detail, e.Hint}, " ")
	}
	return fmt.Sprint(err)
}

func (c keyClient) expect(sql, want string) {
	c.T.Helper()
	if got := c.outcome(sql); !strings.Contains(got, want) {
		c.T.Fatalf("%s\n got: %s\nwant: %s", sql, got, want)
	}
}

func (c keyClient) await(sql, want string) {
	c.T.Helper()
	for deadline := time.Now().Add(30 * time.Second); c.outcome(sql) != want && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
	}
	c.expect(sql, want)
}

// start runs a statement in the background.
func (c keyClient) start(sql string) <-chan string {
	done := make(chan string, 1)
	go func() { done <- c.outcome(sql) }()
	return done
}

func (c keyClient) load(rows io.Reader) string {
	_, err := c.PgConn().CopyFrom(c.T.Context(), rows,
		"COPY public.sequence_keys (sequence, key, last_value) FROM stdin")
	return keyError(err)
}

// keyRows returns COPY data for n keys of the sequence s. Each key uses 247 bytes of key memory.
func keyRows(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "public.s\t%0207d\t7\n", i)
	}
	return b.String()
}

const (
	dumpMode      = "SET check_function_bodies = off"
	suspendedKeys = "SELECT string_agg(sequencename, ',' ORDER BY sequencename) FROM seqd.stat_keys() WHERE suspended"
	waitingLocks  = "SELECT count(*) FROM pg_locks WHERE NOT granted"
)

// TestDumpFillsKeyMemory restores more keys than a transaction can hold, and as many as a node with its reserve can.
func TestDumpFillsKeyMemory(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)
	t.Parallel()

	_, c := startKeys(t, "--table-memory", "256KiB", "--key-memory", "1MiB")
	load := func(rows, want, state string) {
		t.Helper()
		if got := c.load(strings.NewReader(rows)); !strings.Contains(got, want) {
			t.Fatalf("got %s, want %s", got, want)
		}
		c.outcome("ROLLBACK")
		c.expect(suspendedKeys, "[["+state+"]]")
	}

	load(keyRows(4000), "53200", "") // Outside dump mode, COPY is atomic.
	c.expect(dumpMode+"; BEGIN", "[]")
	load(keyRows(4000), "omit --single-transaction", "later,live,s")
	c.expect("SELECT count(*) FROM sequence_keys", "[[0]]")
	c.expect(dumpMode+"; SELECT seqd.resume_keys('s', 0), seqd.resume_keys('live', 0)", "[[t t]]")

	load(keyRows(4700), "<nil>", "later") // The load resumes only the sequences that it has suspended.
	c.expect("SELECT count(*), sum(last_value) FROM sequence_keys", "[[4700 32900]]")
	load(keyRows(6000), "Earlier rows of this COPY have been committed", "later,live,s")

	c.expect("DELETE FROM sequence_keys WHERE key < lpad('1000', 207, '0'); CREATE ROLE app; GRANT UPDATE ON s TO app",
		"[]")
	c.expect("SET ROLE app", "[]")
	load(keyRows(900), "--key-memory", "later,live,s") // Only a superuser's load can use the reserve.
}

func TestCrashDuringLoadSuspendsKeys(t *testing.T) {
	t.Parallel()

	s, c := startKeys(t)
	loader := connectKeys(t, s)
	owner := connectKeys(t, s)
	c.expect("SELECT nextval('live', 'a')", "[[1]]")
	loader.expect(dumpMode, "[]")
	rows, w := io.Pipe()
	loaded := make(chan string, 1)
	go func() { loaded <- loader.load(rows) }()
	_, err := io.WriteString(w, keyRows(2000))
	must.OK(t, err)
	c.await(suspendedKeys, "[[later,s]]")
	c.expect("SELECT nextval('live', 'a')", "[[2]]")
	resumed := owner.start("SELECT seqd.resume_keys('s')")
	c.await(waitingLocks, "[[1]]")

	must.OK(t, s.Kill9())
	must.OK(t, w.Close())
	<-loaded
	<-resumed
	must.OK(t, s.Restart())
	c = connectKeys(t, s)
	c.await(suspendedKeys, "[[later,s]]")
	c.expect("SELECT nextval('s', 'not loaded')", "55000")
}

// suspend suspends all sequences with a failed load.
func (c keyClient) suspend() {
	c.T.Helper()
	c.expect(dumpMode, "[]")
	c.expect("INSERT INTO sequence_keys VALUES ('s', 'a', NULL)", "23502")
	c.expect("RESET ALL", "[]")
}

func TestResumeKeys(t *testing.T) {
	t.Parallel()

	s, a := startKeys(t)
	b := connectKeys(t, s)
	watcher := connectKeys(t, s)
	a.expect("CREATE SEQUENCE down INCREMENT -2; SELECT nextval('s', 'old')", "[[1]]")
	a.suspend()

	// race commits the first statement while the second one waits for it.
	race := func(first, second, want string) {
		t.Helper()
		a.expect("BEGIN; "+first, "[")
		done := b.start(second)
		watcher.await(waitingLocks, "[[1]]")
		a.expect("COMMIT", "[]")
		if got := <-done; got != want {
			t.Errorf("%s: got %s, want %s", second, got, want)
		}
	}

	race("SELECT seqd.resume_keys('s', 100)", "SELECT seqd.resume_keys('s', 100)", "[[f]]")
	a.expect("SELECT nextvals('s', '{old,new}')", "{102,101}")

	a.expect("INSERT INTO sequence_keys VALUES ('s', 'low', 5), ('s', 'high', 500); INSERT INTO sequence_requests VALUES ('s', 'asked', 'r', 5)", "[]")
	a.expect("SELECT nextvals('s', '{low,high,asked}'), nextval('s', 'asked', 'r')", "[[{101,501,101} 5]]")
	a.expect("DELETE FROM sequence_keys WHERE key = 'low'; INSERT INTO sequence_keys VALUES ('s', 'low', 5)", "[]")
	a.expect("INSERT INTO sequence_keys VALUES ('s', 'low', 5)", "[]")
	a.expect("SELECT nextval('s', 'low')", "[[6]]")

	a.expect("SELECT seqd.resume_keys('down', 100); INSERT INTO sequence_keys VALUES ('down', 'a', -5)", "[]")
	a.expect("SELECT nextvals('down', '{a,b}')", "{-201,-201}")

	race("SELECT seqd.resume_keys('later', 100)", "INSERT INTO sequence_keys VALUES ('later', 'a', 5)", "[]")
	race("INSERT INTO sequence_keys VALUES ('live', 'a', 5)", "SELECT seqd.resume_keys('live', 100)", "[[t]]")
	a.expect("SELECT nextval('later', 'a'), nextval('live', 'a')", "[[101 106]]")

	// The conversion of the offset must not count as a concurrent skip.
	race("ALTER SEQUENCE live MINVALUE -1000 START -1000", "SELECT seqd.resume_keys('live', 100)", "[[f]]")
	a.expect("SELECT nextval('live', 'a')", "[[207]]")
}

// TestLoadKeepsSuspensionOfFailedLoad fails an INSERT of a dump while a COPY has suspended the same sequences.
func TestLoadKeepsSuspensionOfFailedLoad(t *testing.T) {
	t.Parallel()

	s, c := startKeys(t)
	loader := connectKeys(t, s)
	loader.expect(dumpMode, "[]")
	rows, w := io.Pipe()
	loaded := make(chan string, 1)
	go func() { loaded <- loader.load(rows) }()
	_, err := io.WriteString(w, keyRows(1000))
	must.OK(t, err)
	c.await(suspendedKeys, "[[later,live,s]]")
	c.suspend()
	must.OK(t, w.Close())

	if got := <-loaded; got != "<nil>" {
		t.Fatal(got)
	}

	c.expect(suspendedKeys, "[[later,live,s]]")
	c.expect("SELECT count(*) FROM sequence_keys", "[[1000]]")
}
