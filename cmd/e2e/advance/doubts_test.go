package advance

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/tooltest"
)

// situation is a state of PostgreSQL in which seqd advance has a doubt about the sequence s, or must have none.
type situation struct {
	seqd    string // the sequences; by default, s has returned the value 1
	created bool   // whether they are created after the restore
	port    int    // of PostgreSQL, if that is not the shared server
	shop    string // the application's tables
	entry   string // by default, it reads t.id
	prepare func(*trial)

	warning string       // "" if the situation is safe
	remedy  func(*trial) // does what the warning says
	call    string       // nextval('s') by default
	want    int64        // its result without a margin, once the queries have shown all IDs

	partOfMove bool // whether docs/moving.md expects the warning
}

// trial is one use of a situation.
type trial struct {
	*company
	file   string
	flags  []string
	writer *sqltest.Conn // a session that prepare has opened
	out    string        // of the last run
}

func (s situation) start(t *testing.T, restored bool) *trial {
	t.Parallel()

	shop := tooltest.NewDatabase(t, cmp.Or(s.port, tooltest.SharedPostgres(t).Port), s.shop)
	sequences := cmp.Or(s.seqd, "CREATE SEQUENCE s; SELECT setval('s', 1)")

	x := &trial{}
	switch {
	case !restored:
		x.company = &company{t: t, ids: tooltest.InSeqd(t, sequences), eu: shop, us: shop}
	case s.created:
		x.company = restoredShop(t, "SELECT", shop)
		x.ids.Exec(sequences)
	default:
		x.company = restoredShop(t, sequences, shop)
	}

	x.file = advanceFile(x.ids, shop, shop, cmp.Or(s.entry, entryIn("none", "SELECT id FROM t")))
	if s.prepare != nil {
		s.prepare(x)
	}

	return x
}

func (x *trial) advance(exit int, flags ...string) string {
	x.t.Helper()
	x.out = tooltest.Seqd(x.t, exit, append(append([]string{"advance", x.file}, x.flags...), flags...)...)
	return x.out
}

// check tests a safe situation in one run. For any other, it follows each way to end the hold.
func (s situation) check(t *testing.T) {
	call := cmp.Or(s.call, "nextval('s')")

	wantDoubt := func(x *trial, flags ...string) {
		x.t.Helper()

		out := x.advance(1, flags...)
		tooltest.WantLine(x.t, out, "warning: ", s.warning)
		tooltest.WantLine(x.t, out, "The hold continues", "IDs may repeat: s.")
		if strings.Contains(out, "past all stored IDs") || strings.Contains(out, "has ended.") {
			x.t.Errorf("the output claims success:\n%s", out)
		}

		wantSuspended(x.ids, call, "seqd.resume('s')", "seqd.end_hold()")
	}

	wantResumed := func(x *trial) {
		x.t.Helper()

		tooltest.WantLine(x.t, x.advance(0, "--resume", "--margin", "0"), "past all stored IDs. The hold has ended")
		x.wantHold(false)
		if got := x.ids.Number("SELECT " + call); got != s.want {
			x.t.Errorf("%s = %d, want %d, after:\n%s", call, got, s.want, x.out)
		}
	}

	if s.warning == "" {
		wantResumed(s.start(t, true))
		return
	}

	t.Run("remedy", func(t *testing.T) {
		x := s.start(t, true)
		wantDoubt(x, "--resume")
		wantDoubt(x)
		wantDoubt(x, "--resume")

		s.remedy(x)
		wantResumed(x)
	})

	t.Run("statement", func(t *testing.T) {
		x := s.start(t, true)
		wantDoubt(x, "--resume", "--margin", "0")

		x.followOutput(x.out, "1000000")
		got := x.ids.Number("SELECT " + call)
		if isGapless := s.call != ""; got < s.want || (isGapless && got != s.want) {
			t.Errorf("%s = %d, want %d or, unless it is gapless, a later value", call, got, s.want)
		}
	})

	t.Run("move", func(t *testing.T) { // A doubt never stops a sequence that is serving.
		x := s.start(t, false)
		exit := 1
		if s.partOfMove {
			exit = 0
		}

		tooltest.WantLine(t, x.advance(exit, "--gaps", "fill"), "warning: ", s.warning)
		x.ids.Exec("SELECT " + call)
	})
}

func checkAll(t *testing.T, situations map[string]situation) {
	for name, s := range situations {
		t.Run(name, func(t *testing.T) {
			if s.warning != "" {
				t.Parallel()
			}
			s.check(t)
		})
	}
}

// edit returns a step that replaces text in the file.
func edit(old, replacement string) func(*trial) {
	return func(x *trial) { replaceInFile(x.t, x.file, old, replacement) }
}

// begin returns a step that leaves a transaction open.
func begin(sql string) func(*trial) {
	return func(x *trial) {
		x.writer = sqltest.Connect(x.t, x.eu.DSN())
		x.writer.Exec("BEGIN; " + sql)
	}
}

// readElsewhere replaces a database in the file.
func (x *trial) readElsewhere(old, replacement *tooltest.Database) {
	replaceInFile(x.t, x.file, old.DSN(), replacement.DSN())
}

func awaitDeletion(x *trial) {
	sqltest.Eventually(x.t, "the statistics show the deletion", func() bool {
		return x.eu.Number("SELECT pg_stat_get_tuples_deleted('t'::regclass)") > 0
	})
}

const (
	storeThree = storeTable + "INSERT INTO t VALUES (3, 'x', 'r'); "
	storeLate  = "INSERT INTO t VALUES (800); "
	namesake   = storeThree + "CREATE SCHEMA acme; CREATE TABLE acme.t (LIKE t); "
	lostRows   = storeThree + storeLate + "DELETE FROM t WHERE id = 800; CREATE TABLE counter AS SELECT 800 AS last"
	textIDs    = "CREATE TABLE t AS SELECT unnest('{999,1000}'::text[]) id"
)

// TestDoubts has the doubts that only PostgreSQL can show. TestStandby, TestSubscription and TestForeignTable have
// those that need a second database.
func TestDoubts(t *testing.T) {
	t.Parallel()

	checkAll(t, map[string]situation{
		"materialized view": {
			shop:    storeThree + "CREATE MATERIALIZED VIEW m AS TABLE t; " + storeLate,
			entry:   entryIn("none", "SELECT id FROM m"),
			warning: "is in a materialized view", remedy: edit("FROM m", "FROM t"), want: 801,
		},
		"max of text": {
			shop: textIDs, entry: entryIn("none", "SELECT max(id)::bigint FROM t"),
			warning: "Remove the aggregate", remedy: edit("max(id)", "id"), want: 1001,
		},
		"open transaction": {
			shop: storeThree, prepare: begin(storeLate),
			warning: "on public.t in database a is still open", want: 801,
			remedy: func(x *trial) { x.writer.Exec("COMMIT") },
		},
		"prepared transaction": {
			shop:    storeThree,
			prepare: func(x *trial) { begin(storeLate + "PREPARE TRANSACTION '" + x.eu.Name + "'")(x) },
			warning: "a prepared transaction on public.t", want: 801,
			remedy: func(x *trial) { x.eu.Exec("COMMIT PREPARED '" + x.eu.Name + "'") },
		},
		"namesake": {
			shop:    namesake + "INSERT INTO acme.t VALUES (800)",
			warning: "acme.t.id in database a has the ID 800", want: 801,
			remedy: edit("FROM t", "FROM t UNION ALL SELECT id FROM acme.t"),
		},
		"locked namesake": {
			shop: namesake, prepare: begin("LOCK acme.t"),
			warning: "acme.t: canceling statement due to lock timeout", want: 4,
			remedy: func(x *trial) { x.writer.Exec("COMMIT") },
		},
		"old sequence in use": {
			shop: queue, warning: "ALTER TABLE public.t ALTER id DROP DEFAULT;", want: 501, partOfMove: true,
			remedy: func(x *trial) { x.eu.Exec(suggestedAlter.FindString(x.out)) },
		},
		"old sequence not passed": {
			shop:    retired + "INSERT INTO t VALUES (setval('t_id_seq', 900000))",
			entry:   entryIn("none", "SELECT id FROM t WHERE id < 900000"),
			warning: "does not continue after", want: 900001,
			remedy: func(x *trial) { x.flags = strings.Fields(regexp.MustCompile(`--max-gap \d+`).FindString(x.out)) },
		},
		"lost rows": {
			seqd: "CREATE SEQUENCE s", created: true, shop: lostRows, prepare: awaitDeletion,
			warning: "has lost rows", remedy: edit("FROM t", "FROM t UNION TABLE counter"), want: 801,
		},
		"opaque query": {
			seqd: "CREATE SEQUENCE s", created: true,
			shop:    retired + "CREATE FUNCTION f() RETURNS SETOF int LANGUAGE sql AS 'SELECT id FROM t'",
			entry:   entryIn("none", "SELECT * FROM f()"),
			warning: "does not show which column", remedy: edit("f()", "f() UNION ALL SELECT id FROM t"), want: 501,
		},
	})
}

// TestNoDoubt has the safe situations that resemble those of TestDoubts.
func TestNoDoubt(t *testing.T) {
	t.Parallel()

	checkAll(t, map[string]situation{
		"plain view": {
			shop: storeThree + "CREATE VIEW v AS TABLE t", entry: entryIn("none", "SELECT id FROM v"), want: 4,
		},
		"max of cast text": {shop: textIDs, entry: entryIn("none", "SELECT max(id::bigint) FROM t"), want: 1001},
		"transaction on another table": {
			shop: storeThree + "CREATE TABLE u (id int)", prepare: begin("INSERT INTO u VALUES (800)"), want: 4,
		},
		"reading transaction": {shop: storeThree, prepare: begin("TABLE t"), want: 4},
		"older namesake":      {shop: namesake + "INSERT INTO acme.t VALUES (2)", want: 4},
		"namesake of another entry": {
			seqd: "CREATE SEQUENCE s; CREATE SEQUENCE z", shop: namesake + "INSERT INTO acme.t VALUES (800)",
			prepare: edit("}}}", "}}, z: {keys: none, queries: {a: SELECT id FROM acme.t}}}"), want: 4,
		},
		"retired sequence":     {shop: retired, want: 501},
		"new sequence":         {seqd: "CREATE SEQUENCE s", created: true, shop: storeThree, want: 4},
		"lost rows after move": {shop: lostRows, prepare: awaitDeletion, want: 4},
		"column privileges": {
			seqd:    "CREATE SEQUENCE s; SELECT setval('s', 500)",
			shop:    retired + "GRANT SELECT (id) ON t TO PUBLIC; " + storeLate,
			prepare: edit("pg_read_all_data", "pg_signal_backend"), want: 801,
		},
		"superuser": {shop: storeThree, prepare: edit(" options=-crole=pg_read_all_data", ""), want: 4},
	})
}

// The default margin leaves 99% of a narrow column's values.
func TestMarginOfANarrowColumn(t *testing.T) {
	t.Parallel()

	c := restoredShop(t, "CREATE SEQUENCE s", tooltest.InPostgres(t, "CREATE TABLE t AS SELECT 2767::smallint AS id"))
	tooltest.Seqd(t, 0, "advance", advanceFile(c.ids, c.eu, c.us, plainEntry), "--resume")
	c.ids.WantNext(map[string]int64{"s": 2767 + 300 + 1})
}

// TestSubscription needs no replication to take place, so its subscriptions have no slot on the publisher.
func TestSubscription(t *testing.T) {
	t.Parallel()

	port := pgserver.ForTest(t, pgserver.Options{}).Port
	publisher := tooltest.NewDatabase(t, port, storeThree+storeLate+"CREATE PUBLICATION p FOR TABLE t")
	subscribe := func(shop *tooltest.Database, enabled bool) {
		shop.Exec(fmt.Sprintf("CREATE SUBSCRIPTION s CONNECTION '%s' PUBLICATION p "+
			"WITH (create_slot = false, copy_data = false, enabled = %v)", publisher.DSN(), enabled))
	}
	subscribe(tooltest.NewDatabase(t, port, storeTable), true) // It concerns no other database.

	checkAll(t, map[string]situation{
		"enabled": {
			port: port, shop: storeThree, prepare: func(x *trial) { subscribe(x.eu, true) },
			warning: "filled by a subscription", want: 801,
			remedy: func(x *trial) {
				tooltest.WantLine(x.t, x.out, "Read the publisher instead")
				x.readElsewhere(x.eu, publisher)
			},
		},
		"disabled": {port: port, shop: storeThree, prepare: func(x *trial) { subscribe(x.eu, false) }, want: 4},
	})
}

func TestStandby(t *testing.T) {
	t.Parallel()

	primary := pgserver.ForTest(t, pgserver.Options{})
	shop := tooltest.NewDatabase(t, primary.Port, storeThree+
		"CREATE ROLE watcher LOGIN IN ROLE pg_read_all_data; ALTER ROLE watcher SET default_transaction_read_only = on")
	standby := pgserver.ForTest(t, pgserver.Options{})
	must.OK(t, standby.Follow(primary))
	replica := &tooltest.Database{T: t, Port: standby.Port, Name: shop.Name}
	replica.Conn = sqltest.Connect(t, replica.DSN())

	replica.Exec("SELECT pg_wal_replay_pause()")
	shop.Exec(storeLate)
	written := shop.Number("SELECT (pg_current_wal_flush_lsn() - '0/0')::int8")
	sqltest.Eventually(t, "the standby has received the row", func() bool {
		return replica.Number("SELECT coalesce(pg_last_wal_receive_lsn() - '0/0', 0)::int8") >= written
	})

	both := fmt.Sprintf("'host=127.0.0.1,127.0.0.1 port=%d,%d dbname=%s user=watcher'",
		standby.Port, primary.Port, shop.Name)

	ids := tooltest.InSeqd(t, "CREATE SEQUENCE s")
	tooltest.WantLine(t, tooltest.Seqd(t, 2, "advance", advanceFile(ids, replica, replica, plainEntry)),
		"error: s: ", "has not replayed")

	replica.Exec("SELECT pg_wal_replay_resume()")

	checkAll(t, map[string]situation{
		"alone": {
			shop: "SELECT", prepare: func(x *trial) { x.readElsewhere(x.eu, replica) },
			warning: "is a standby", remedy: func(x *trial) { x.readElsewhere(replica, shop) }, want: 801,
		},
		"with the primary": {
			shop: "SELECT", want: 801,
			prepare: func(x *trial) { edit(x.eu.DSN()+" options=-crole=pg_read_all_data", both)(x) },
		},
	})
}

// The transactions of another database are invisible. That matters only if a number is assigned.
func TestForeignTable(t *testing.T) {
	t.Parallel()

	remote := tooltest.InPostgres(t, withGap)
	linked := situation{
		seqd: gapless + "INSERT INTO sequence_requests VALUES ('s', 'x', 'p', 1)",
		shop: linkTo(remote), call: "nextval('s', 'x', 'w')", want: 2,
	}

	foreign, noGap := linked, linked
	foreign.entry = entryIn("gapless", "SELECT k, r, id FROM t")
	foreign.warning = "seems to read another database"
	foreign.remedy = func(x *trial) { x.readElsewhere(x.eu, remote) }
	noGap.entry = entryIn("gapless", "SELECT k, r, id FROM t WHERE r <> 'q'")

	checkAll(t, map[string]situation{"gap": foreign, "no gap": noGap})
}

// linkTo returns SQL that makes the tables of another database foreign tables.
func linkTo(remote *tooltest.Database) string {
	return fmt.Sprintf(`CREATE EXTENSION postgres_fdw;
CREATE SERVER remote FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '127.0.0.1', port '%d', dbname '%s');
CREATE USER MAPPING FOR PUBLIC SERVER remote OPTIONS (user 'postgres', password_required 'false');
IMPORT FOREIGN SCHEMA public FROM SERVER remote INTO public; `, remote.Port, remote.Name)
}
