package pgstore

import (
	"fmt"
	"net"
	"slices"
	"time"

	"seqd/cmd/e2e/harness/bouncer"
	"seqd/cmd/e2e/harness/haproxy"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/raftfsm/archive"
)

func (f *fixture) survey(s *client) archive.Survey {
	f.Helper()
	all, err := s.Survey(f.ctx, timeout)
	must.OK(f, err)
	return all
}

// testWarnings raises warnings that do not affect durability, during the insertion and during the commit.
func testWarnings(f *fixture) {
	f.fill(f.store, 1, 1)
	f.onInsert("RAISE WARNING 'database must be vacuumed'")
	f.exec("CREATE CONSTRAINT TRIGGER late AFTER INSERT ON s.seqd_archive INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION s.hook()")
	f.fill(f.store, 2, 3)
}

func testPublications(f *fixture) {
	wants := func(want ...string) {
		f.Helper()
		if got := f.survey(f.store).Copies[0].Publications; !slices.Equal(got, want) {
			f.Errorf("publications %q, want %q", got, want)
		}
	}
	defer f.exec("DROP PUBLICATION everything, listed, other, schema")

	f.exec("CREATE TABLE s.orders (); CREATE PUBLICATION other FOR TABLE s.orders")
	wants()
	f.exec("CREATE PUBLICATION everything FOR ALL TABLES")
	wants("everything")
	f.fill(f.store, 1, 1)
	f.exec("CREATE PUBLICATION listed FOR TABLE s.seqd_archive; CREATE PUBLICATION schema FOR TABLES IN SCHEMA s")
	wants("everything", "listed", "schema")
}

func testOrigin(f *fixture) {
	f.fill(f.store, 1, 1)
	at := f.survey(f.store).Copies[0].Place
	f.exec("VACUUM FULL s.seqd_archive")
	must.OK(f, f.store.Store.Append(f.ctx, at, row(1).Link, row(2)))
	f.exec(`ALTER TABLE s.seqd_archive RENAME TO old; SET ROLE app; CREATE TABLE s.seqd_archive (LIKE s.old INCLUDING ALL);
		INSERT INTO s.seqd_archive TABLE s.old; RESET ROLE`)
	f.conflicts(f.store.Store.Append(f.ctx, at, row(2).Link, row(3)))

	for i, function := range []string{"pg_control_system", "pg_walfile_name"} {
		f.exec("REVOKE EXECUTE ON FUNCTION " + function + " FROM public")
		defer f.exec("GRANT EXECUTE ON FUNCTION " + function + " TO public")
		s := f.with("search_path=s")
		if o := f.survey(s).Copies[0].Origin; o.System != 0 || o.Timeline != uint64(1-i) || o.Table == 0 {
			f.Errorf("without %s, the origin is %+v", function, o)
		}
		f.fill(s, uint64(3+i), uint64(3+i))
	}
}

// testFailover promotes a standby while the old primary keeps running, and then makes that read-only.
func testFailover(f *fixture) {
	f.fill(f.store, 1, 1)
	f.exec("ALTER ROLE app SET default_transaction_isolation = serializable") // A standby does not support it.
	standby := startServer(f, f.server.bin)
	must.OK(f, standby.Follow(f.server.Server))
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(f, err)
	defer silent.Close()

	all, err := f.open("postgres://app@%s,%s/postgres?search_path=s&connect_timeout=999",
		silent.Addr(), f.server.Addr()).
		Survey(f.ctx, time.Millisecond)
	must.OK(f, err)
	if !slices.Equal(all.Silent, []string{silent.Addr().String()}) {
		f.Fatalf("%+v", all)
	}

	f.fails(all.Failure, "did not answer in time")

	s := f.open("postgres://app@%s,%s/postgres?search_path=s", f.server.Addr(), standby.Addr())
	pooled := f.open("postgres://app@127.0.0.1:%d/postgres?search_path=s",
		bouncer.ForTest(f, standby.Port, "transaction", 1).Port)
	copies := f.survey(s).Copies
	if a, b := copies[0], copies[1]; a.Unwritable != nil || a.Restarted || !b.Standby ||
		b.Unwritable == nil || b.Tip.Link != row(1).Link || b.Origin.System == 0 {
		f.Fatalf("before the promotion: %+v", copies)
	}

	must.OK(f, standby.Promote())
	f.exec("ALTER ROLE app SET default_transaction_read_only = on")
	copies = f.survey(s).Copies
	a, b := copies[0], copies[1]
	f.fails(a.Unwritable, "read-only")

	if b.Unwritable != nil || !b.Origin.After(a.Origin) || !b.Restarted {
		f.Fatalf("after the promotion: %+v", copies)
	}

	must.OK(f, s.Store.Append(f.ctx, b.Place, row(1).Link, row(2)))
	f.has(f.store, 1)

	// The connection to the pooler survives the next promotion, and knows only the earlier timeline.
	at := f.survey(pooled).Copies[0].Place
	must.OK(f, pooled.Store.Append(f.ctx, at, row(2).Link, row(3)))
	must.OK(f, standby.Shutdown())
	must.OK(f, standby.WriteFile("data/standby.signal", ""))
	must.OK(f, standby.Restart())
	must.OK(f, standby.Promote())
	sqltest.Connect(f, standby.DSN("postgres"))
	f.conflicts(pooled.Store.Append(f.ctx, at, row(3).Link, row(4)))
}

// testRejected checks which failures of a listed host show that it is running.
func testRejected(f *fixture) {
	other := startServer(f, f.server.bin)
	pooler := fmt.Sprint("127.0.0.1:", bouncer.ForTest(f, other.Port, "transaction", 1).Port)

	wants := func(host string, rejected bool) {
		f.Helper()
		all := f.survey(f.open("postgres://app@%s,%s/postgres?search_path=s", host, f.server.Addr()))
		missed := slices.Equal(all.Silent, []string{host}) && slices.Equal(all.Failed, all.Silent)
		if !missed || slices.Contains(all.Rejected, host) != rejected || all.Copies[0].Host != f.server.Addr() {
			f.Errorf("%s: %+v", host, all)
		}
		f.fails(all.Failure, host)
	}

	wants(ports.AddrForTest(f), false)
	wants(other.Addr(), true) // It lacks the schema.

	_, err := sqltest.Connect(f, other.DSN("postgres")).Conn.Exec(f.ctx, "ALTER ROLE app NOLOGIN")
	must.OK(f, err)
	wants(other.Addr(), true)
	wants(pooler, true)
}

// testMovedHost moves a proxy, which leaves its open connections alone.
func testMovedHost(f *fixture) {
	f.fill(f.store, 1, 1)
	standby := startServer(f, f.server.bin)
	must.OK(f, standby.Follow(f.server.Server))
	proxy := haproxy.ForTest(f, standby.Port)
	s := f.open("postgres://app@127.0.0.1:%d/postgres?search_path=s&connect_timeout=999", proxy.Port)
	f.fails(f.tip(s), "is a standby")

	must.OK(f, proxy.Move(f.server.Port))
	old := f.survey(s).Copies[0]
	must.OK(f, s.Store.Append(f.ctx, old.Place, row(1).Link, row(2)))

	must.OK(f, standby.Promote())
	must.OK(f, proxy.Move(standby.Port))

	moved := f.survey(s).Copies[0]
	if !moved.Origin.After(old.Origin) {
		f.Fatalf("the survey has found %+v", moved)
	}

	// The connection of the appends stays, until it is asked to write to another origin.
	must.OK(f, s.Store.Append(f.ctx, old.Place, row(2).Link, row(3)))
	next := row(moved.Tip.Number + 1)
	f.conflicts(s.Store.Append(f.ctx, moved.Place, moved.Tip.Link, next))
	must.OK(f, s.Store.Append(f.ctx, moved.Place, moved.Tip.Link, next))

	// A survey that waits for a hung server notices the next move.
	hung, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(f, err)
	defer hung.Close()

	must.OK(f, proxy.Move(hung.Addr().(*net.TCPAddr).Port))
	result := start(func() error {
		_, err := s.Survey(f.ctx, timeout)
		return err
	})

	waiting, err := hung.Accept()
	must.OK(f, err)
	defer waiting.Close()

	must.OK(f, proxy.Move(standby.Port))
	must.OK(f, <-result)
}

// testMovedBehindPooler moves the address to which a pooler connects, while that has a connection to a standby.
func testMovedBehindPooler(f *fixture) {
	f.fill(f.store, 1, 1)
	standby := startServer(f, f.server.bin)
	must.OK(f, standby.Follow(f.server.Server))

	for _, mode := range []string{"session", "transaction"} {
		proxy := haproxy.ForTest(f, standby.Port)
		s := f.open("postgres://app@127.0.0.1:%d/postgres?search_path=s", bouncer.ForTest(f, proxy.Port, mode, 1).Port)
		f.fails(f.tip(s), "is a standby")

		must.OK(f, proxy.Move(f.server.Port))
		for err := f.tip(s); err != nil; err = f.tip(s) { // The pooler may have connected again before the move.
			f.fails(err, "is a standby")
		}
	}
}
