package session

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

type request = []pgproto3.FrontendMessage

// An offline sequence must give the same responses with and without a leader, and must never wait.
func TestOfflineSequenceNeedsNoLeader(t *testing.T) {
	for _, c := range []struct {
		in   request
		fast bool // The fast paths answer a repetition of the request.
	}{
		{queries("select nextval('o')"), true},
		{queries("select nextval('cached')"), true},
		{queries("select nextval('o')", "select nextval('cached')", "select nextval('o')"), true},
		{queries("select nextval('o'), nextval('cached')"), true},
		{queries("select nextval('cached') from generate_series(1, 5)"), true},
		{unnamed("select nextval($1::text) from generate_series(1, $2::int2)", "cached", "5"), false},
		{unnamed("select nextval($1) from generate_series(1, $2::int2)", "cached", "5"), true},
		{queries("begin", "select nextval('o')", "commit"), true},
		{unnamed("select nextval('o')"), true},
		{slices.Concat(bound("named", "o"), bound("named", "cached")), true},
		{slices.Concat(bound("named", "o")[:2], bound("named", "o")), true},
		{unnamed("select nextval($1)", "public.o"), true},
		{unnamed("select nextval($1::text)::text", "o"), false},
		{queries("select to_char(nextval('o'), '000'), currval('o')", "select currval('o')", "select lastval()"),
			false},
		{queries("with recursive r(n) as (select 1 union all select n + 1 from r where n < 2) select (select nextval('o') + n) from r"), false},
		{queries("call take_o()"), false},
		{queries("select array_agg(nextval('cached')) from generate_series(1, 5)"), false},
		{queries("select next_o()", "select loop_o()", "do $$begin perform nextval('o'); end$$"), false},
		{queries("prepare p as select nextval('o')", "execute p", "deallocate p"), false},
		{queries("begin isolation level repeatable read", "select 1", "select nextval('o')",
			"select next_o()", "commit"), false},
		{queries("select nextval('o'), txid_status(txid_current()), pg_current_snapshot() is null"), false},
		{queries("set statement_timeout = '1min'", "select nextval('o')"), false},
		{queries("set seqd.max_values_per_second = 1000000", "select nextval('o')"), false},
		{queries("set seqd.max_staleness = 0", "select nextval('o')", "select nextval('o') from generate_series(1, 2)"),
			false},
		{queries("select nextval('o')", "discard all", "", "select 1", "show transaction_read_only"), false},
	} {
		for _, before := range []int{0, 3} {
			healthy := newOfflineMemory(t)
			cutOff := newOfflineMemory(t)
			want := healthy.connect(t)
			got := cutOff.connect(t)
			for i := range 7 {
				if i == before {
					cutOff.loseLeader()
				}

				in := c.in
				if i == 0 {
					in = slices.Concat(request{
						&pgproto3.Parse{Name: "named", Query: "select nextval($1)"},
						&pgproto3.Sync{},
					}, in)
				}

				want.ask(in...)
				got.ask(in...)
				if slices.ContainsFunc(want.answers, isError) {
					t.Fatal(want.answers)
				}

				expect(t, got.answers, want.answers...)
			}

			if cutOff.waits > 0 || (c.fast && got.decoded > 0) {
				t.Errorf("%s: %d waits, %d messages on the slow path", describeRequest(c.in), cutOff.waits, got.decoded)
			}
		}
	}
}

func TestOtherStatementsStillNeedALeader(t *testing.T) {
	for _, c := range []struct {
		in   request
		want string
	}{
		{queries("select nextval('s')"), "57P03"},
		{queries("select nextval('s') + 0"), "57P03"},
		{queries("select nextval('o'), nextval('s')"), "57P03"},
		{queries("select nextval('s') from generate_series(1, 2)"), "57P03"},
		{unnamed("select nextval($1::text) from generate_series(1, 2)", "s"), "57P03"},
		{unnamed("select nextval($1::text) from generate_series(1, 2)", "unknown"), "57P03"},
		{queries("select next_s()"), "57P03"},
		{unnamed("select nextval($1)", "s"), "57P03"},
		{queries("begin", "select nextval('s')", "commit"), "57P03"},
		{queries("select setval('o', 100)"), "57P03"},
		{queries("select * from seqd.nextval_range('o', 2)"), "57P03"},
		{queries("insert into t values (nextval('o'))"), "57P03"},
		{queries("alter sequence o cache 1"), "57P03"},
		{queries("select run('notify c')"), "57P03"},
		{queries("select nextval('missing')"), "57P03"},
		{queries("set seqd.max_staleness = 0", "select 'o'::regclass"), "57P03"},
	} {
		for _, leads := range []bool{false, true} {
			for _, before := range []int{0, 4} { // Repetitions fill the session cache and the fast paths.
				b := newOfflineMemory(t)
				b.follows = !leads
				client := b.connect(t)
				for range before {
					client.ask(c.in...)
				}
				b.loseLeader()
				client.check(c.want, c.in...)
			}
		}
	}
}

func TestPipelineStopsAtAStrictSequence(t *testing.T) {
	b := newOfflineMemory(t)
	c := b.connect(t)
	in := queries("select nextval('o')", "select nextval('s')", "select nextval('o')")
	for range 3 {
		c.ask(in...)
	}

	b.loseLeader()
	c.check("7 57P03 8", in...)
}

func TestExpiredOfflineLease(t *testing.T) {
	for _, sql := range []string{
		"select nextval('cached')",
		"select nextval('cached') + 0",
		"select nextval('cached') from generate_series(1, 1)",
	} {
		b := newOfflineMemory(t)
		c := b.connect(t)
		b.loseLeader()

		for range 5 { // One value stays in the session cache.
			c.ask(simple(sql))
		}

		cached, _ := c.session.db().Sequence(engine.PublicNamespace, "cached")
		delete(b.leased, cached.OID)
		c.check("57P03", simple(sql))
		c.check("1", simple("select nextval('o')"))
	}
}

// A statement that needs the leader must use the catalog that the node has after its wait, or fail.
func TestOfflineNodeThatCatchesUp(t *testing.T) {
	for _, c := range []struct {
		in   request
		want string
	}{
		{queries("select nextval('s')"), "100"},
		{queries("select nextval('o') * 0, nextval('s')"), "0 100"},
		{queries("select (select max(x) from (select nextval('s') x union all select 0) v)"), "100"},
		{queries("select setval('s', 7), (select start_value from pg_sequence_parameters('s'::regclass))"), "7 100"},
		{unnamed("select nextval($1)::text", "s"), "100"},
		{queries("select nextval('s') from generate_series(1, 2)"), "100 101"},
		{unnamed("select nextval($1::text) from generate_series(1, 2)", "s"), "100 101"},
		{queries("select array_agg(nextval('s')) from generate_series(1, 2)"), "{100,101}"},
		{unnamed("select nextval($1)", "s"), "100"},
		{bound("named", "s"), "100"},
		{queries("insert into t values (nextval('s')) returning x"), "100"},
		{queries("select next_s()"), "40001"},
		{queries("select run('insert into t values (1)')"), "40001"},
		{queries("select run('create table u ()')"), "40001"},
		{queries("select run('select pg_notify(''c'', '''')')"), "40001"},
		{queries("select run('select pg_advisory_xact_lock(1)')"), "40001"},
	} {
		for _, state := range []string{"new", "warm", "old plan", "idle"} {
			b := newOfflineMemory(t)
			client := b.connect(t)
			client.ask(&pgproto3.Parse{Name: "named", Query: "select nextval($1)"}, &pgproto3.Sync{})

			for i := 0; i < 4 && state != "new" && !strings.Contains(describeRequest(c.in), "create"); i++ {
				client.ask(c.in...)
			}

			switch state {
			case "old plan":
				b.run(t, "create sequence other")
			case "idle":
				client.session.trim()
			}

			b.lagBehind(t, swap)
			client.check(c.want, c.in...)
		}
	}
}

func TestTransactionAcrossTheEndOfAnOutage(t *testing.T) {
	for _, c := range []struct{ ddl, sql, want string }{
		{"select", "select nextval('s')", "1"},
		{"create sequence other", "select nextval('o')", "2"},
		{"create sequence other", "select next_o()", "id2"},
		{"create sequence other", "select nextval('s')", "40001"},
	} {
		b := newOfflineMemory(t)
		client := b.connect(t)
		b.loseLeader()
		client.check("1", queries("begin", "select nextval('o')")...)
		b.run(t, c.ddl)
		b.missed = nil
		b.lost = nil
		client.check(c.want, simple(c.sql))
	}
}

// The lease of a sequence can be renewed between the lookup of its old name and the call.
func TestOfflineSequenceRenamedAfterBind(t *testing.T) {
	b := newOfflineMemory(t)
	c := b.connect(t)
	b.loseLeader()
	in := unnamed("select nextval('o')")
	c.check("", in[:2]...)
	b.run(t, "alter sequence o rename to old; create sequence o start 100")
	b.missed = nil
	b.lost = nil
	c.check("40001", in[2:]...)
}

func TestPreparedNameThatBecameOffline(t *testing.T) {
	b := newOfflineMemory(t)
	c := b.connect(t)
	c.ask(&pgproto3.Parse{Name: "p", Query: "select nextval('s')"}, &pgproto3.Sync{})
	b.run(t, "drop sequence s; alter sequence o rename to s")
	b.loseLeader()
	c.check("1", bound("p")...)
	c.session.trim()
	c.check("2", bound("p")...)
}

func TestCatalogQueryIsWarnedDuringAnOutage(t *testing.T) {
	b := newOfflineMemory(t)
	c := b.connect(t)
	b.loseLeader()
	c.check("", &pgproto3.Parse{Query: "select next_o()"}, &pgproto3.Describe{ObjectType: 'S'},
		&pgproto3.Sync{}, simple("discard plans"))
	c.check("id1", simple("select next_o()"))
	c.check("s 01000", simple("select 's'::regclass"))
	c.check("s", simple("select 's'::regclass"))
}

func TestChangesWaitForOfflineNodes(t *testing.T) {
	const handler = "do $$begin perform setval('o', 5); exception when others or query_canceled then null; end$$"
	for _, in := range []request{
		queries("select setval('o', 5)"),
		queries("select seqd.advance('o', 5)"),
		queries("alter sequence o restart 6"),
		queries("begin", "alter sequence o restart 6", "commit"),
		unnamed("alter sequence o restart 6"),
		queries("set lock_timeout = '1min'", handler),
		queries("set check_function_bodies = off", "alter sequence o restart 6"),
		queries("drop database d", "select setval('o', 5)"),
	} {
		for _, cancel := range []bool{false, true} {
			b := newOfflineMemory(t)
			c := b.connect(t)
			b.run(t, "create database d")

			b.await = func(ctx context.Context, notify func(*sqlstate.Error)) error {
				b.await = nil
				flushes := c.flushes
				notify(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "waiting"))

				if event := c.session.entry.Row().Wait; c.flushes == flushes || event != "OfflineLease" || b.locked {
					t.Errorf("%s: %d flushes, wait event %q, locked: %t",
						describeRequest(in), c.flushes-flushes, event, b.locked)
				}
				if cancel {
					c.session.Cancel()
				}

				return ctx.Err()
			}

			got := strings.TrimSuffix(c.ask(in...), " 5")
			if want := map[bool]string{false: "00000", true: "00000 40003"}[cancel]; got != want {
				t.Errorf("%s: got %q, want %q", describeRequest(in), got, want)
			}

			c.check("6", simple("select nextval('o')"))
		}
	}
}

// A sequence may have lost the option offline while an unreachable node still has its cached values.
func TestAdvanceWaitsEvenIfThePositionIsHigher(t *testing.T) {
	b := newOfflineMemory(t)
	c := b.connect(t)
	c.check("100", simple("select setval('s', 100)"))
	waited := false

	b.await = func(context.Context, func(*sqlstate.Error)) error {
		waited = true
		return nil
	}

	c.check("100", simple("select seqd.advance('s', 5)"))
	if !waited {
		t.Error("the statement did not wait for the other nodes")
	}
}
