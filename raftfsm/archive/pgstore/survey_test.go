package pgstore

import (
	"errors"
	"net"
	"slices"
	"time"

	"seqd/cmd/e2e/harness/bouncer"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/ports"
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
	standby := startServer(f, f.server.bin)
	must.OK(f, standby.Follow(f.server.Server))
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(f, err)
	defer silent.Close()
	all, err := f.open("postgres://app@%s,%s/postgres?search_path=s&connect_timeout=999", silent.Addr(), f.server.Addr()).Survey(f.ctx, time.Millisecond)
	must.OK(f, err)
	if !slices.Equal(all.Silent, []string{silent.Addr().String()}) {
		f.Fatalf("%+v", all)
	}
	f.fails(all.Failure, "did not answer in time")

	s := f.open("postgres://app@%s,%s/postgres?search_path=s", f.server.Addr(), standby.Addr())
	pooled := f.open("postgres://app@127.0.0.1:%d/postgres?search_path=s", bouncer.ForTest(f, standby.Port, "transaction", 1).Port)
	copies := f.survey(s).Copies
	if a, b := copies[0], copies[1]; a.Unwritable != nil || a.Restarted || !b.Standby || b.Unwritable == nil || b.Tip.Link != row(1).Link {
		f.Fatalf("before the promotion: %+v", copies)
	}
	must.OK(f, standby.Promote())
	f.exec("ALTER ROLE app SET default_transaction_read_only = on")
	s.Disconnect()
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
	pgserver.Connect(f, standby.DSN("postgres"))
	f.conflicts(pooled.Store.Append(f.ctx, at, row(3).Link, row(4)))
}

// testSettings checks which errors can make a starting node unready although its URL is unchanged.
func testSettings(f *fixture) {
	for _, query := range []string{"user=nobody&password=wrong", "dbname=typo", "search_path=typo", "sslmode=require"} {
		if err := f.tip(f.with(query)); !errors.Is(err, archive.ErrSettings) {
			f.Errorf("%s: %v", query, err)
		}
	}
	f.exec("ALTER ROLE app CONNECTION LIMIT 0")
	defer f.exec("ALTER ROLE app CONNECTION LIMIT -1")
	for _, s := range []*client{f.store, f.open("postgres://app@%s/postgres", ports.AddrForTest(f))} {
		if err := f.tip(s); err == nil || errors.Is(err, archive.ErrSettings) {
			f.Errorf("an outage has the error %v", err)
		}
	}
}
