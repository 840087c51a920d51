package seqsync

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/bouncer"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/e2e/harness/tooltest"
)

const oddName = `"Größe; --"."a'b""c\d` + "\n\x1b[2J" + `"`

const bothSides = `
CREATE TABLE orders (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY);
CREATE TABLE imported (id serial PRIMARY KEY);
CREATE TABLE local (id serial PRIMARY KEY);
CREATE SCHEMA "Größe; --"; CREATE SEQUENCE ` + oddName + `;
CREATE SEQUENCE down INCREMENT -1; CREATE SEQUENCE unused; CREATE SEQUENCE once; CREATE SEQUENCE restarted;
CREATE SEQUENCE ahead; CREATE SEQUENCE cached CACHE 20; CREATE SEQUENCE pooled INCREMENT 50; CREATE SEQUENCE ring MAXVALUE 9 CYCLE;`

const onSource = bothSides + `
CREATE SEQUENCE parity INCREMENT 2;
INSERT INTO orders SELECT FROM generate_series(1, 100);
INSERT INTO imported VALUES (5000);
ALTER SEQUENCE restarted RESTART 70;
SELECT setval('down', -500), nextval('once'), setval('ahead', 10), nextval('cached'), setval('pooled', 1001),
  setval('parity', 101), setval('ring', 9), setval('"Größe; --"."a''b""c\d` + "\n\x1b[2J" + `"', 41)`

const onTarget = bothSides + `
CREATE SEQUENCE parity INCREMENT 2 START 2;
INSERT INTO local VALUES (300);
SELECT setval('ahead', 900)`

// copyPositions checks --check, --dry-run and the copy itself on the sequences of onSource and onTarget.
func copyPositions(t *testing.T, from, to *tooltest.Database) {
	t.Helper()

	tooltest.WantLine(t, tooltest.Sync(from, to, 1, "--check"), "behind", "public.orders_id_seq", "from 1 to 101")
	tooltest.WantLine(t, tooltest.Sync(from, to, 0, "--dry-run"), "2 up to date, 11 behind")
	out := tooltest.Sync(from, to, 0)
	tooltest.WantLine(t, out, "2 up to date, 11 moved")
	tooltest.WantLine(t, out, "note", "public.ring", "CYCLE")

	if strings.Contains(out, "\x1b") {
		t.Errorf("the output contains an escape character: %q", out)
	}

	tooltest.WantLine(t, tooltest.Sync(from, to, 0, "--check"), "13 up to date")
	to.WantNext(map[string]int64{
		"orders_id_seq": 101, "imported_id_seq": 5001, "local_id_seq": 301, oddName: 42,
		"down": -501, "unused": 1, "once": 2,
		"restarted": 70, "ahead": 901, "cached": 21, "pooled": 1051, "parity": 104, "ring": 1,
	})

	from.WantNext(map[string]int64{"orders_id_seq": 101, "imported_id_seq": 1})
}

func TestPositions(t *testing.T) {
	t.Parallel()
	t.Run("PostgreSQL to seqd", func(t *testing.T) {
		copyPositions(t, tooltest.InPostgres(t, onSource), tooltest.InSeqd(t, onTarget))
	})
	t.Run("seqd to PostgreSQL", func(t *testing.T) {
		copyPositions(t, tooltest.InSeqd(t, onSource), tooltest.InPostgres(t, onTarget))
	})
}

func TestThroughPgBouncer(t *testing.T) {
	t.Parallel()

	from := tooltest.InPostgres(t, onSource)
	to := tooltest.InPostgres(t, onTarget)
	b := bouncer.ForTest(t, from.Port, "transaction", 1)
	from.Port, to.Port = b.Port, b.Port
	copyPositions(t, from, to)
	to.Conn = sqltest.Connect(t, to.DSN()+" default_query_exec_mode=simple_protocol")

	n := to.Number("SELECT count(*) FROM pg_settings WHERE source = 'session' AND name NOT IN ('application_name', 'client_encoding')")
	if n != 0 {
		t.Errorf("%d settings were left on the pooled connection", n)
	}
}

// TestOtherVersions copies in both directions between the oldest and the newest PostgreSQL.
func TestOtherVersions(t *testing.T) {
	others := pgserver.OthersForTest(t)
	if len(others) == 0 {
		testskip.Missing(t, testskip.Clients,
			errors.New("PostgreSQL 15 is the only version; to install others, run: "+pgserver.Install))
	}

	t.Parallel()

	versions := slices.Sorted(maps.Keys(others))
	oldest := pgserver.ForTest(t, pgserver.Options{Bin: others[versions[0]]}).Port
	newest := pgserver.ForTest(t, pgserver.Options{Bin: others[versions[len(versions)-1]]}).Port
	copyPositions(t, tooltest.NewDatabase(t, oldest, onSource), tooltest.NewDatabase(t, newest, onTarget))
	copyPositions(t, tooltest.NewDatabase(t, newest, onSource), tooltest.NewDatabase(t, oldest, onTarget))
}

func TestProblemsAreReported(t *testing.T) {
	t.Parallel()

	from := tooltest.InSeqd(t, `
CREATE SEQUENCE fine; CREATE SEQUENCE missing; CREATE SEQUENCE opposite; CREATE SEQUENCE bounded; CREATE SEQUENCE narrow;
CREATE SEQUENCE sites_id_seq; CREATE SEQUENCE wrapped MAXVALUE 9 CYCLE; CREATE SEQUENCE unindexed_id_seq;
SELECT setval(oid, 40000) FROM pg_class WHERE relkind = 'S' AND relname <> 'wrapped'`)

	to := tooltest.InPostgres(t, `
CREATE SEQUENCE fine; CREATE SEQUENCE extra; CREATE SEQUENCE opposite INCREMENT -1; CREATE SEQUENCE bounded MAXVALUE 40000;
CREATE SEQUENCE narrow; CREATE TABLE small (id smallint DEFAULT nextval('narrow'));
CREATE SEQUENCE wrapped MAXVALUE 9 CYCLE; SELECT setval('wrapped', 5);
CREATE TABLE sites (id serial PRIMARY KEY); INSERT INTO sites VALUES (49000), (58000), (1000000000);
CREATE TABLE unindexed (id serial); INSERT INTO unindexed VALUES (50000)`)

	tooltest.WantLine(t, tooltest.Sync(from, to, 2, "--only", "fine,typo"),
		`--only "typo" matches no sequence`, "nothing was changed")
	tooltest.WantLine(t, tooltest.Sync(tooltest.InSeqd(t, "SELECT"), to, 2), "has none of the target's sequences")
	tooltest.WantLine(t, tooltest.Sync(from, to, 2, "--only", "un*", "--scan", "1kB"),
		"unchecked", "public.unindexed.id", "--scan")
	out := tooltest.Sync(from, to, 1)
	tooltest.WantLine(t, out, "failed", "public.missing", "the target has no sequence")
	tooltest.WantLine(t, out, "note", "public.extra", "the source has no such sequence")
	tooltest.WantLine(t, out, "failed", "public.opposite", "opposite directions")
	tooltest.WantLine(t, out, "failed", "public.bounded", "MAXVALUE 40000")
	tooltest.WantLine(t, out, "failed", "public.narrow", "public.small.id", "32767")
	tooltest.WantLine(t, out, "failed", "public.sites_id_seq", "1000000000", "--max-gap")
	tooltest.WantLine(t, out, "note", "public.wrapped", "CYCLE")

	to.WantNext(map[string]int64{
		"fine": 40001, "opposite": -1, "bounded": 1, "narrow": 1, "sites_id_seq": 58001,
		"wrapped": 6, "unindexed_id_seq": 50001,
	})

	tooltest.Sync(from, to, 0, "--except", `"public"."missing",opposite,bounded,narrow`,
		"--max-gap", "1000000000", "--margin", "100")
	to.WantNext(map[string]int64{"fine": 40101, "sites_id_seq": 1000000001})
}

func TestPrivileges(t *testing.T) {
	t.Parallel()

	const schema = "SET ROLE owner; CREATE TABLE a (id serial PRIMARY KEY); RESET ROLE; CREATE SEQUENCE b; ALTER SEQUENCE b OWNER TO mover;"
	const setup = "GRANT CREATE ON SCHEMA public TO owner;" + schema
	from := tooltest.InPostgres(t, "DROP ROLE IF EXISTS owner, mover; CREATE ROLE owner; CREATE ROLE mover LOGIN;"+
		setup+"SELECT setval('a_id_seq', 7), setval('b', 7)")
	to := tooltest.InPostgres(t, setup+"GRANT UPDATE ON a_id_seq TO mover")
	defer to.Exec("DROP OWNED BY owner, mover")
	defer from.Exec("DROP OWNED BY owner, mover")

	args := []string{"sync", "--from", from.DSN() + " user=mover", "--to", to.DSN() + " user=mover"}
	tooltest.WantLine(t, tooltest.Seqd(t, 2, append(args, "--check", "--only", "a_id_seq")...),
		"unchecked", "public.a_id_seq", "permission denied")

	to.Exec(tooltest.Sync(from, to, 0, "--print-grants", "mover", "--check"))
	tooltest.Seqd(t, 1, append(args, "--check")...)
	tooltest.WantLine(t, tooltest.Seqd(t, 2, args...), "public.a_id_seq belongs to owner", "nothing was changed")
	to.WantNext(map[string]int64{"a_id_seq": 1, "b": 1})

	to.Exec(tooltest.Sync(from, to, 0, "--print-grants", "mover"))
	tooltest.WantLine(t, tooltest.Seqd(t, 2, "sync", "--from", from.DSN(),
		"--to", to.DSN()+" options='-c default_transaction_read_only=on'"), "read-only")
	tooltest.Seqd(t, 0, args...)
	to.WantNext(map[string]int64{"a_id_seq": 8, "b": 8})
}

// TestGaps checks where a sequence stops if its table has rows ahead of it.
func TestGaps(t *testing.T) {
	t.Parallel()

	const schema = `
CREATE TABLE site (id serial PRIMARY KEY); CREATE TABLE long (id serial PRIMARY KEY); CREATE TABLE unindexed (id serial);
CREATE TABLE bounded (id serial PRIMARY KEY);
CREATE SEQUENCE down INCREMENT -1; CREATE TABLE a (id int PRIMARY KEY DEFAULT nextval('down')); CREATE TABLE b (id int DEFAULT nextval('down'));
CREATE SEQUENCE label; CREATE TABLE labels (id text PRIMARY KEY DEFAULT 'INV-' || nextval('label'));`

	const rows = `
SELECT setval('site_id_seq', 100); INSERT INTO site SELECT generate_series(1000001, 1000100);
INSERT INTO long SELECT generate_series(9000, 99000000, 9000); INSERT INTO long VALUES (99020000), (99020001);
INSERT INTO unindexed VALUES (9000), (18000), (27000), (50000);
ALTER SEQUENCE bounded_id_seq MAXVALUE 999; INSERT INTO bounded VALUES (10), (1000);
INSERT INTO a VALUES (-9000), (-27000), (-90000); INSERT INTO b VALUES (-18000), (-36000), (-80000);
INSERT INTO labels VALUES ('INV-9000'), ('INV-18000')`

	for _, from := range []*tooltest.Database{tooltest.InPostgres(t, schema+rows), tooltest.InSeqd(t, schema+rows)} {
		to := tooltest.InPostgres(t, schema)
		out := tooltest.Sync(from, to, 1)
		tooltest.WantLine(t, out, "failed", "public.site_id_seq", "contains 1000001", "MAXVALUE below 1000001")
		tooltest.WantLine(t, out, "failed", "public.long_id_seq", "contains 99020000 after a gap of 20000",
			"raise --max-gap to at least 20000")
		tooltest.WantLine(t, out, "failed", "public.down", "public.b.id", "MINVALUE above -80000")
		tooltest.WantLine(t, out, "failed", "public.bounded_id_seq", "contains 1000, which the sequence would reach")
		tooltest.WantLine(t, out, "6 moved, 5 failed")

		to.WantNext(map[string]int64{
			"site_id_seq":      101,
			"long_id_seq":      99000001,
			"unindexed_id_seq": 27001,
			"bounded_id_seq":   11,
			"down":             -36001,
			"label":            18001,
		})

		tooltest.Sync(from, to, 0, "--only", "long_id_seq", "--max-gap", "20000")
		to.WantNext(map[string]int64{"long_id_seq": 99020002})
	}
}

func TestTwoSourcesForOneTarget(t *testing.T) {
	t.Parallel()

	const schema = "CREATE SEQUENCE x; CREATE SEQUENCE y;"
	from := tooltest.InSeqd(t, schema+"SELECT setval('x', 50), setval('y', 100)")
	to := tooltest.InSeqd(t, schema)
	for _, flag := range []string{"--dry-run", "--wait=1s"} {
		out := tooltest.Sync(from, to, 0, "--map", "y=x", flag)
		tooltest.WantLine(t, out, "public.x", "from 1 to 101, because the source's last value is 100")
		tooltest.WantLine(t, out, "note", "public.y", "sequence of the same name with public.x")
		if strings.Count(out, "next value") != 1 {
			t.Errorf("want one line about the move:\n%s", out)
		}
	}
}

// TestTargetSuppliesIDs has a source whose sequences only name the columns that store the target's IDs.
func TestTargetSuppliesIDs(t *testing.T) {
	t.Parallel()

	shop := tooltest.InPostgres(t, `
CREATE TABLE orders (id bigint PRIMARY KEY); CREATE SEQUENCE orders_id_seq OWNED BY orders.id;
INSERT INTO orders VALUES (5000000), (5000700)`)

	ids := tooltest.InSeqd(t, "CREATE SEQUENCE orders START 5000000")
	tooltest.Sync(shop, ids, 0, "--map", "orders_id_seq=orders", "--margin", "10")
	ids.WantNext(map[string]int64{"orders": 5000711})

	// An application allocated a block of IDs and did not use all of them.
	shop.Exec("INSERT INTO orders VALUES (5100712)")
	tooltest.WantLine(t, tooltest.Sync(shop, ids, 1, "--map", "orders_id_seq=orders"),
		"failed", "gap of 100000", "raise --max-gap")
	tooltest.Sync(shop, ids, 0, "--map", "orders_id_seq=orders", "--max-gap", "100000")
	ids.WantNext(map[string]int64{"orders": 5100713})

	// The column was widened to bigint, but its unused sequence in PostgreSQL is still an integer.
	shop.Exec("CREATE TABLE wide (id bigint PRIMARY KEY); CREATE SEQUENCE wide_id_seq AS integer OWNED BY wide.id; INSERT INTO wide VALUES (3000000007)")
	ids.Exec("CREATE SEQUENCE wide_id_seq START 3000000000")
	tooltest.Sync(shop, ids, 0, "--only", "wide_id_seq")
	ids.WantNext(map[string]int64{"wide_id_seq": 3000000008})
}

// BenchmarkSync measures a copy of 10,000 sequences. Each belongs to a table that has a primary key and one row.
func BenchmarkSync(b *testing.B) {
	pg := pgserver.ForTest(b, pgserver.Options{Fsync: true})
	const tables, perTransaction = 10000, 250
	create := func(db *tooltest.Database, rows bool) *tooltest.Database {
		for first := 0; first < tables; first += perTransaction {
			sql := &strings.Builder{}
			for i := first; i < first+perTransaction; i++ {
				fmt.Fprintf(sql, "CREATE TABLE t%d (id serial PRIMARY KEY);", i)
				if rows {
					fmt.Fprintf(sql, "INSERT INTO t%d VALUES (100);", i)
				}
			}
			db.Exec(sql.String())
		}

		return db
	}

	from := create(tooltest.NewDatabase(b, pg.Port, "SELECT"), true)
	targets := map[string]*tooltest.Database{
		"PostgreSQL": create(tooltest.NewDatabase(b, pg.Port, "SELECT"), true),
		"seqd":       create(tooltest.InSeqd(b, "SELECT"), false),
	}
	from.Exec("CHECKPOINT")
	margin := 0
	for _, name := range []string{"PostgreSQL", "seqd"} {
		for _, mode := range []string{"copy", "check"} {
			b.Run(name+"/"+mode, func(b *testing.B) {
				for b.Loop() {
					if mode == "check" {
						tooltest.Sync(from, targets[name], 0, "--check")
						continue
					}
					margin += 1000
					tooltest.WantLine(b, tooltest.Sync(from, targets[name], 0, "--margin", fmt.Sprint(margin)),
						fmt.Sprint(tables, " moved"))
				}
			})
		}
	}
}
