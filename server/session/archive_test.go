package session_test

import (
	"context"
	"log/slog"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/session"
	"seqd/server/session/sessiontest"
)

// lagging is a backend that does not know whether the changes after an index are archived.
type lagging struct {
	session.Backend
	server   *sessiontest.Server
	archived atomic.Uint64
	waits    atomic.Int64
	awaited  atomic.Uint64 // Index of the last wait.
	down     atomic.Bool   // Waits fail, and commits have an unknown outcome.
	hung     atomic.Bool   // Waits last until they are canceled.
}

func (b *lagging) Archived() uint64 { return b.archived.Load() }

func (b *lagging) AwaitArchived(ctx context.Context, index uint64) error {
	b.awaited.Store(index)
	b.waits.Add(1)
	if b.hung.Load() {
		<-ctx.Done()
		return ctx.Err()
	}
	if b.down.Load() {
		return sqlstate.New(sqlstate.IOError, "the archive is unavailable")
	}

	return nil
}

func (b *lagging) Commit(ctx context.Context, owner uint64, c *engine.Commit) (engine.Result, error) {
	if c != nil && b.down.Load() {
		return engine.Result{}, sqlstate.UnknownOutcome(nil)
	}
	return b.Backend.Commit(ctx, owner, c)
}

// startLagging returns a server on which a change of each kind is unarchived, and a client.
func startLagging(t *testing.T) (*lagging, *client) {
	b := &lagging{}
	var err error
	b.server, err = sessiontest.StartWrapped(slog.New(slog.DiscardHandler), func(inner session.Backend) session.Backend {
		b.Backend = inner
		return b
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.server.Close(); err != nil {
			t.Error(err)
		}
	})

	c := connect(t, b.server.Addr())
	c.exec(`create extension seqd_keys; create sequence plain; create sequence moved; create sequence keyed; create sequence gone;
		create table t (n int primary key); create table child (n int references t); create table same as select 1 n;
		create table emptied as select 1 n; create table replaced as select 1 n;
		create function latest() returns int language plpgsql as 'begin return (select max(n) from t); end';
		create function steady() returns int stable language plpgsql as 'begin return (select max(n) from t); end'`)

	_, last := b.LastChanges()
	b.archived.Store(last)
	c.exec(`insert into t values (42); truncate emptied; drop table replaced; create table replaced (n int);
		create sequence made; drop sequence gone; select setval('moved', 42), nextval('keyed', 'a', 'r1')`)
	c.exec("create database branch template postgres")
	b.waits.Store(0)

	return b, c
}

func unnamedQuery(sql string) messages {
	return messages{
		&pgproto3.Parse{Query: sql},
		&pgproto3.Bind{},
		&pgproto3.Describe{ObjectType: 'P'},
		&pgproto3.Execute{},
		&pgproto3.Sync{},
	}
}

var bothProtocols = []func(string) messages{query, unnamedQuery}

// onlyFails checks that the response consists of an error.
func (c *client) onlyFails(in messages, code string) {
	c.t.Helper()
	if r := c.ask(in); r.code != code || len(r.fields)+len(r.other) > 0 {
		c.t.Errorf("%+v: got %.60q, %d fields and %d other messages; want only the error %s",
			in[0], r.code+" "+r.message, len(r.fields), len(r.other), code)
	}
}

var revealingStatements = []string{
	"select n from t", "select n from t where n = 42", "select n from t for update", "table emptied", "table replaced",
	"select n from t, generate_series(1, 9000)", "select repeat(n::text, 50000) from t",
	"copy t to stdout", "copy (select n from t, generate_series(1, 9000)) to stdout",
	"select latest()", "select steady()", "select 1 / (n - 42) from t",
	"do $$ begin raise notice '%', latest(); end $$", "do $$ begin raise '%', latest(); end $$",
	"do $$ begin insert into t values (42); exception when others then null; end $$",
	"insert into t values (42)", "insert into t values (42) on conflict do nothing", "delete from emptied",
	"insert into child values (7)", "alter table t add check (n < 0)",
	"select * from sequence_keys", "select value from sequence_requests", "copy sequence_keys to stdout",
	"select last_value from moved", "select pg_sequence_last_value('moved')", "select last_value from made",
	"alter sequence moved maxvalue 5",
	"create sequence made", "create sequence if not exists made", "drop sequence if exists gone", "drop sequence gone",
	"create table replaced as select 1", "create table if not exists replaced as select 1", "create database branch",
	"do $$ begin create sequence made; exception when others then null; end $$",
}

func TestUnarchivedChangesStayHidden(t *testing.T) {
	b, c := startLagging(t)
	b.down.Store(true)

	for _, form := range bothProtocols {
		for _, sql := range revealingStatements {
			c.onlyFails(form(sql), "58030")
			c.exec("select 1")
		}

		for _, begin := range []string{"begin", "begin isolation level repeatable read; select 1"} {
			for _, sql := range []string{
				"table t",
				"select steady()",
				"update t set n = n + 1 returning n",
				"insert into child values (42)",
				"declare c cursor for table t",
				"alter sequence moved increment 2",
			} {
				c.exec(begin)
				c.onlyFails(form(sql), "58030")
				c.exec("rollback")
			}
		}
	}

	c.onlyFails(query("table t; create sequence later"), "58030")
	c.onlyFails(query("do $$ begin insert into same values (2); raise notice '%', latest(); end $$"), "58030")
	branch := logInTo(t, b.server.Pipe(), "branch")
	branch.onlyFails(query("table same"), "58030")
	branch.onlyFails(query("table plain"), "58030")
}

func TestPendingOutputIsComplete(t *testing.T) {
	b, c := startLagging(t)
	behind := b.Archived()
	for _, form := range bothProtocols {
		for _, sql := range revealingStatements {
			b.archived.Store(behind)
			got := c.ask(form(sql))
			b.archived.Store(1 << 60)

			if want := c.ask(form(sql)); !reflect.DeepEqual(got, want) {
				t.Errorf("%s: the response differs after a wait for the archive", sql)
			}

			// A statement can wait for a definition, for a notice, and at its end.
			if n := b.waits.Swap(0); n < 1 || n > 3 {
				t.Errorf("%s: %d waits", sql, n)
			}
		}
	}
}

// Each statement also reads older changes, which are unarchived too.
func TestStatementWaitsForItsNewestRead(t *testing.T) {
	b, c := startLagging(t)
	for _, x := range []struct{ change, read string }{
		{"insert into t values (43)", "table t"},
		{"insert into t values (44)", "table t union all table emptied"},
		{"insert into t values (45)", "table emptied union all table t"},
		{"select setval('moved', 43)", "select last_value from moved union all table t"},
		{"select nextval('keyed', 'b')", "select count(*) from sequence_keys union all table t"},
		{"create sequence newest", "create sequence if not exists newest"},
	} {
		c.exec(x.change)
		_, want := b.LastChanges()
		for _, form := range bothProtocols {
			b.awaited.Store(0)
			c.must(form(x.read))
			if b.awaited.Load() != want {
				t.Errorf("%s: waited for entry %d, want %d (%s)", x.read, b.awaited.Load(), want, x.change)
			}
		}
	}
}

func TestArchivedDataNeedsNoWait(t *testing.T) {
	b, _ := startLagging(t)
	b.down.Store(true)
	c := connect(t, b.server.Addr())
	for _, form := range bothProtocols {
		for _, sql := range []string{
			"select 1", "", "show transaction_read_only", "set application_name = 'a'",
			"select version(), current_schema(), pg_is_in_recovery()",
			"select nextval('plain')", "select nextval('plain') from generate_series(1, 3)",
			"select nextval('plain') from same",
			"select seqd.nextval_range('plain', 5)", "select currval('plain'), lastval()",
			"table plain", "table same", "copy same to stdout",
			"begin isolation level serializable", "table same", "commit",
			"table pg_stat_activity", "table pg_locks", "table pg_stat_user_tables", "table pg_stat_database",
			"select pg_total_relation_size('t'), pg_database_size('postgres')",
			"select * from seqd.stat_keys()", "select * from seqd.suspended_sequences()",
			"prepare p as select * from t join same using (n)",
			"create temp table mine (n serial)", "insert into mine default values",
			"table mine", "drop table mine", "discard all",
		} {
			if r := c.ask(form(sql)); r.code != "" || b.waits.Load() != 0 {
				t.Errorf("%s: %s %s after %d waits", sql, r.code, r.message, b.waits.Swap(0))
			}
		}
	}

	c.must(messages{&pgproto3.Parse{Name: "p", Query: "select * from t join same using (n)"}, &pgproto3.Sync{}})
	got := c.exec("select sequencename, last_value is null from seqd.stat_sequences() where sequencename <> 'keyed' order by 1")
	if want := []string{"moved", "t", "plain", "f"}; !slices.Equal(got, want) {
		t.Errorf("stat_sequences: got %q, want %q", got, want)
	}

	ddl, _ := b.LastChanges()
	b.archived.Store(ddl)
	c.exec("create sequence if not exists made")
}

func TestCommitReplacesTheWait(t *testing.T) {
	b, c := startLagging(t)
	for _, form := range bothProtocols {
		b.down.Store(false)
		r := c.ask(form("update t set n = n + 1 returning n"))
		if len(r.fields) != 1 || !slices.Equal(r.other, []string{"UPDATE 1"}) {
			t.Errorf("got %+v", r)
		}
		c.must(form("update t set n = n + 1"))
		b.down.Store(true)
		c.onlyFails(form("update t set n = n + 1 returning n"), "40003")
	}

	if n := b.waits.Load(); n != 0 {
		t.Errorf("%d waits, want 0", n)
	}
}

func TestFailedWaitLeavesNoCopy(t *testing.T) {
	b, c := startLagging(t)
	b.down.Store(true)
	c.exec("create temp table mine (n int)")
	c.onlyFails(query("insert into mine table t"), "58030")
	c.onlyFails(query("select set_config('application_name', n::text, false) from t"), "58030")

	got := c.exec("select count(*), current_setting('application_name') from mine")
	if !slices.Equal(got, []string{"0", ""}) {
		t.Errorf("the failed statements have left %q", got)
	}

	const lazy = "select * from generate_series(latest(), 50)"
	execute := func(portal string) messages {
		return messages{&pgproto3.Execute{Portal: portal, MaxRows: 1}, &pgproto3.Sync{}}
	}

	c.exec("begin; declare c cursor with hold for " + lazy)
	c.must(messages{&pgproto3.Parse{Query: lazy}, &pgproto3.Bind{DestinationPortal: "p"}, &pgproto3.Sync{}})
	c.exec("savepoint a")

	for _, in := range []messages{
		query("fetch c"), query("fetch c"), execute("c"), execute("p"), execute("p"), query("fetch p"),
	} {
		c.onlyFails(in, "58030")
		c.exec("rollback to a")
		c.must(unnamedQuery("table same"))
	}

	c.exec("commit")
	c.onlyFails(query("fetch c"), "58030")
}

func TestWaitForTheArchiveCanBeCanceled(t *testing.T) {
	b, c := startLagging(t)
	b.hung.Store(true)
	c.start(query("table t"))
	eventually(t, "the wait", func() bool { return b.waits.Load() > 0 })
	connect(t, b.server.Addr()).
		exec("select pg_cancel_backend(pid) from pg_stat_activity where pid <> pg_backend_pid()")

	if r := c.finish(); r.code != "57014" || len(r.fields) > 0 {
		t.Errorf("got %+v, want only 57014", r)
	}
}
