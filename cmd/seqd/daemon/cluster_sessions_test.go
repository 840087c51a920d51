package daemon

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/sqltest"
	"seqd/server/sql/query"
)

func startSharing(t *testing.T, flags ...string) *sqlServer {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	srv, directory, m := startMember(t, append(flags, "--cluster-listen", "127.0.0.1:0")...)
	shareSessions(m, srv, directory.Sessions)
	go func() { _ = srv.Serve(ln) }()
	return &sqlServer{t: t, addr: ln.Addr().String(), member: m}
}

// valuesOrCode returns the values of the last result, or the SQLSTATE.
func valuesOrCode(conn *sqltest.Conn, sql string) string {
	rows, err := conn.TryRows(sql)
	return cmp.Or(sqltest.Code(err), rows.Text())
}

// TestSessionsAcrossNodes runs the runbook's queries on a follower, for sessions on the leader and vice versa.
func TestSessionsAcrossNodes(t *testing.T) {
	leader := startSharing(t, "--node-id", "n1")
	follower := startSharing(t, "--node-id", "n2", "--non-voter", "--join", leader.member.port.Addr())
	admin := follower.connect("postgres")
	holder := leader.connect("postgres")
	waiter := leader.connect("postgres")
	for _, conn := range []*sqltest.Conn{admin, holder, waiter} {
		conn.Timeout = 30 * time.Second
	}

	expect := func(conn *sqltest.Conn, want, format string, args ...any) {
		t.Helper()
		sql := fmt.Sprintf(format, args...)
		if got := valuesOrCode(conn, sql); got != want {
			t.Fatalf("%s: got %q, want %q", sql, got, want)
		}
	}

	block := func() <-chan string {
		t.Helper()

		result := make(chan string, 1)
		go func() { result <- valuesOrCode(waiter, "SELECT pg_advisory_lock(1)") }()
		const blockers = "SELECT unnest(pg_blocking_pids(pid)) FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE NOT granted"
		for end := time.Now().Add(30 * time.Second); valuesOrCode(admin, blockers) !=
			fmt.Sprint(holder.PgConn().PID()); time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("the follower does not show the lock wait on the leader")
			}
		}

		return result
	}

	expect(admin, "", "CREATE ROLE signaler IN ROLE pg_signal_backend")
	expect(holder, "t", "SET application_name = holder; SELECT pg_try_advisory_lock(1)")

	result := block()
	expect(admin, "t", "SELECT pg_cancel_backend(%d)", waiter.PgConn().PID())
	if got := <-result; got != "57014" {
		t.Errorf("after pg_cancel_backend: %s", got)
	}

	result = block()
	conn, err := net.Dial("tcp", follower.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	_, err = conn.Write(encode(t, &pgproto3.CancelRequest{
		ProcessID: waiter.PgConn().PID(),
		SecretKey: waiter.PgConn().SecretKey(),
	}))
	if err != nil {
		t.Fatal(err)
	}
	if got := <-result; got != "57014" {
		t.Errorf("after a cancel request: %s", got)
	}

	expect(admin, "", "SET ROLE signaler")
	expect(admin, "42501", "SELECT pg_terminate_backend(%d)", holder.PgConn().PID())
	expect(admin, "<insufficient privilege>", "SELECT query FROM pg_stat_activity WHERE pid = %d",
		holder.PgConn().PID())
	expect(admin, "t",
		"RESET ROLE; SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity WHERE application_name = 'holder'")
	expect(waiter, "t", "SELECT pg_try_advisory_lock(1)")
	expect(admin, "f", "SELECT pg_terminate_backend(%d)", holder.PgConn().PID())
	expect(waiter, "t", "SELECT pg_terminate_backend(%d, 30000)", admin.PgConn().PID())
	expect(waiter, "1", "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'")
}

// TestActivityFormat checks that the rows of pg_stat_activity that a node of the previous release sends can still be decoded.
func TestActivityFormat(t *testing.T) {
	d := json.NewDecoder(strings.NewReader(
		`{"PID":1,"Database":5,"Role":10,"Application":"a","Address":"192.0.2.1","Port":2,
		"Start":3,"Transaction":4,"Query":5,"Change":6,"State":"active","WaitType":"Lock","Wait":"advisory","VirtualID":7,
		"TransactionID":8,"Text":"t","TLS":{"Version":"v","Cipher":"c","Bits":256,"ClientDN":"d","Serial":"9","Issuer":"i"}}`))

	d.DisallowUnknownFields()
	if err := d.Decode(new(query.Activity)); err != nil {
		t.Error(err)
	}
}
