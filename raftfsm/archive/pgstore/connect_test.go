package pgstore

import (
	"context"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/bouncer"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/protocol/conninfo"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

func TestSeqdIsRejected(t *testing.T) {
	testskip.Slow(t, testskip.NeedsProgram)
	f := &fixture{TB: t, ctx: t.Context()}
	f.allFail(f.open("%s", seqdserver.ForTest(t, seqdserver.Options{}).DSN()), "the server is seqd")
}

func TestWrongPort(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()

	f := &fixture{TB: t, ctx: ctx}
	closed := ports.AddrForTest(t)
	f.allFail(f.open("postgres://app@%s/db", closed), closed+": connection refused")
	web := httptest.NewServer(nil)
	defer web.Close()

	// The newline makes the web server answer the startup message.
	f.allFail(f.open("postgres://app@%s/db%%0A?sslmode=disable", web.Listener.Addr()),
		"does not speak the PostgreSQL protocol")
}

func testHosts(f *fixture) {
	standby := startServer(f, f.server.bin)
	pooler := bouncer.ForTest(f, standby.Port, "transaction", 1)
	pooled := f.open("postgres://app@127.0.0.1:%d/postgres", pooler.Port)
	must.OK(f, f.tip(pooled))
	must.OK(f, standby.Shutdown())
	must.OK(f, standby.WriteFile("data/standby.signal", ""))
	must.OK(f, standby.Restart())
	f.fails(f.tip(pooled), "is a standby")

	others := standby.Addr() + "," + ports.AddrForTest(f)
	err := f.tip(f.open("postgres://app@%s/postgres", others))
	f.fails(err, standby.Addr()+": the server is a standby")
	f.fails(err, "connection refused")

	silent, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(f, err)
	defer silent.Close()

	f.fill(f.open("postgres://app@%s,%s,%s/postgres?search_path=s&connect_timeout=999",
		silent.Addr(), others, f.server.Addr()), 1, 1)
	f.has(f.open("host=%s port=%d user=app dbname=postgres search_path=s password=", f.server.Path(""), f.server.Port),
		1)
}

func testReconnect(f *fixture) {
	f.exec("ALTER ROLE app SET default_text_search_config = missing") // It causes a WARNING at every login.
	f.fill(f.store, 1, 1)
	f.exec("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'")
	f.await(backends(0, "true"))
	_ = f.add(f.store, 2) // The first append finds the connection closed.
	f.fill(f.store, 2, 2)
	f.has(f.store, 1, 2)
	f.await(backends(1, "true"))
	f.store.Disconnect()
	f.await(backends(0, "true"))
}

func testPasswords(f *fixture) {
	f.exec("CREATE ROLE keeper LOGIN IN ROLE app")
	passfile := filepath.Join(f.TempDir(), "pgpass")
	services := filepath.Join(f.TempDir(), "services")
	write := func(password string) {
		must.OK(f, os.WriteFile(passfile,
			fmt.Appendf(nil, "%s:postgres:keeper:%s\n", f.server.Addr(), password), 0o600))
		must.OK(f, os.WriteFile(services, fmt.Appendf(nil,
			"[a]\nhost=127.0.0.1\nport=%d\ndbname=postgres\nuser=keeper\npassword=%s\n", f.server.Port, password),
			0o600))
	}

	f.exec("ALTER ROLE keeper PASSWORD 'old'")
	err := f.tip(f.open("postgres://keeper@%s/postgres?passfile=%s", f.server.Addr(), passfile))
	if hint := f.fails(err, "authentication failed"); !strings.Contains(hint, "No password was found") {
		f.Errorf("without the file, the hint is %q", hint)
	}

	write("old")
	stores := []*client{
		f.open("postgres://keeper@%s,%s/postgres?passfile=%s", ports.AddrForTest(f), f.server.Addr(), passfile),
		f.open("service=a servicefile=%s", services),
	}

	const password = "n@e/w#%&?"
	f.exec("ALTER ROLE keeper PASSWORD '" + password + "'")
	for _, s := range stores {
		f.fails(f.tip(s), `password authentication failed for user "keeper"`)
	}

	write(password + " ")
	f.fails(f.tip(stores[0]), "line 1 of "+passfile+", and includes the white space at its end")

	write(password)
	for _, s := range append(stores, f.open("postgres://keeper:%s@%s/postgres",
		conninfo.Escape(password), f.server.Addr())) {
		must.OK(f, f.tip(s))
	}
}

// testPooler shares one backend between the stores and another client, which must not notice them.
func testPooler(f *fixture) {
	url := fmt.Sprintf("postgres://app@127.0.0.1:%d/postgres?",
		bouncer.ForTest(f, f.server.Port, "transaction", 1).Port)
	other := sqltest.Connect(f, url+"default_query_exec_mode=exec")
	state := func() (text string) {
		must.OK(f, other.QueryRow(f.ctx,
			`SELECT concat(pg_backend_pid(), array_agg(setting), (SELECT count(*) FROM pg_prepared_statements))
			FROM pg_settings WHERE name <> 'application_name'`).Scan(&text))
		return text
	}

	before := state()
	a := f.open("%ssearch_path=s", url)
	b := f.open("%soptions=-csearch_path=s", url)
	f.fill(a, 1, 2)
	f.fill(b, 3, 3)
	f.conflicts(f.add(a, 3))
	must.OK(f, b.Prune(f.ctx, 2, row(3).Link))
	f.has(a, 2, 3)
	f.exec("DROP TABLE s.seqd_archive")
	f.conflicts(f.add(a, 4))

	if after := state(); after != before {
		f.Errorf("the session changed from\n%s\nto\n%s", before, after)
	}
}
