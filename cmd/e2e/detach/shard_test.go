package detach

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/tooltest"
)

// The sequence u was renamed and widened after it was fed.
const sharedDefinitions = `"Order Items_id_seq" 1 2147483647 1
down_id_seq -9223372036854775808 -1 -1
orders_id_seq 1 9223372036854775807 1 numbers of orders
u 1 9223372036854775807 1 mine`

// withoutStart removes the START values from a result of definitions.
func withoutStart(definitions string) string {
	return regexp.MustCompile(`( -?\d+ -?\d+) -?\d+`).ReplaceAllString(definitions, "$1")
}

// TestShardsNeverCollide runs the upgrade step. The second database keeps using its block until it is detached too.
func TestShardsNeverCollide(t *testing.T) {
	eachFormat(t, func(t *testing.T, release string) {
		a, b, ids := load(t, release+"/shared")
		wantNoWarning(t, detach(a, shard(ids, "1/2")...))
		if a.Number("SELECT last_value - seqstart FROM orders_id_seq, pg_sequence WHERE seqrelid = 'orders_id_seq'::regclass") == 0 {
			t.Error("seqd advance and seqd sync would take the sequence for unused")
		}

		stop := a.Write("INSERT INTO orders DEFAULT VALUES")
		insert(a, 3000, sharedTables...)
		insert(b, 280, sharedTables...)

		wantNoWarning(t, detach(b, shard(ids, "2/2")...))
		insert(b, 3000, sharedTables...)
		stop()
		wantUnique(t, sharedTables, a, b)

		for i, db := range []*database{a, b} {
			rejected(db, "no matching sequence", shard(ids, fmt.Sprint(i+1, "/2"))...)
			if got := withoutStart(definitions(db)); got != withoutStart(sharedDefinitions) {
				t.Errorf("seqd return did not restore the bounds and comment:\n%s", got)
			}

			// Each shard keeps its series when it starts again, as a copy of its schema does.
			db.Exec("TRUNCATE orders RESTART IDENTITY")
			insert(db, 100, "orders")
		}

		wantUnique(t, []string{"orders"}, a, b)
	})
}

// TestThreeShards includes a copy of the first database, which has no block of its own.
func TestThreeShards(t *testing.T) {
	t.Parallel()

	a, b, ids := load(t, "1.1.0/shared")
	duplicate := tooltest.InPostgres(t, fixture(t, "1.1.0/shared-a")+`TRUNCATE orders, "Order Items", down`)
	for i, db := range []*database{a, b, duplicate} {
		detach(db, shard(ids, fmt.Sprint(i+1, "/3"))...)
		insert(db, 1000, sharedTables...)
	}

	wantUnique(t, sharedTables, a, b, duplicate)
}

func TestOverlappingShardsAreRejected(t *testing.T) {
	eachFormat(t, func(t *testing.T, release string) {
		a, b, ids := load(t, release+"/shared")
		rejected(a, "seqd has no record", shard(tooltest.InSeqd(t, "SELECT"), "1/2")...)
		rejected(a, "must be a seqd server", shard(b, "1/2")...)
		detach(a, shard(ids, "1/2")...)

		for _, wrong := range []string{"1/2", "2/3", "1/1"} {
			rejected(b, "would generate some of the same IDs", shard(ids, wrong)...)
		}

		ids.Exec("DELETE FROM seqd_feed.blocks WHERE sequence <> 'public.t_id_seq'") // seqd feed lets records expire.
		rejected(b, "has already been run", "--from", ids.DSN(), "--only", "orders_id_seq")
		detach(b, shard(ids, "2/2")...)
	})
}

func TestDifferentIncrementsAreRejected(t *testing.T) {
	t.Parallel()

	a, b, ids := load(t, "1.1.0/shared")
	detach(a, shard(ids, "1/2")...)
	b.Exec("ALTER SEQUENCE orders_id_seq INCREMENT 3")
	rejected(b, "make the increments equal", append(shard(ids, "2/2"), "--only", "orders_id_seq")...)
}

// TestForgottenDatabase checks that a database that is not detached fails at the end of its block, without a collision.
func TestForgottenDatabase(t *testing.T) {
	t.Parallel()

	a, b, ids := load(t, "1.1.0/shared")
	detach(a, shard(ids, "1/1")...)
	insert(a, 3000, "orders")
	insert(b, 290, "orders")
	wantUnique(t, []string{"orders"}, a, b)

	if _, err := b.TryRows("INSERT INTO orders DEFAULT VALUES"); err == nil || !strings.Contains(err.Error(), "2200H") {
		t.Errorf("an insert after the end of the block: got %v, want 2200H", err)
	}
}

// TestUnfinishedRun fails for one sequence, after seqd has recorded its shard, because a transaction has locked it.
func TestUnfinishedRun(t *testing.T) {
	t.Parallel()

	a, b, ids := load(t, "1.1.0/shared")
	forgotten := sqltest.Connect(t, a.DSN()+" application_name=importer")
	forgotten.Exec("BEGIN; INSERT INTO orders DEFAULT VALUES")
	out := tooltest.Seqd(t, 1, append([]string{"return", "--to", a.DSN()}, shard(ids, "1/2")...)...)
	tooltest.WantLine(t, out, "orders_id_seq", "importer")
	tooltest.WantLine(t, out, "detached 3 sequences and failed to detach 1")
	forgotten.Exec("COMMIT")

	// After a restart, the database cannot be told from a copy of itself.
	ids.Exec("UPDATE seqd_feed.shards SET database = '1' || database")
	out = rejected(a, "an unfinished run", shard(ids, "1/2")...)
	ids.Exec(regexp.MustCompile(`DELETE FROM .* = 1`).FindString(out))

	detach(a, shard(ids, "1/2")...)
	detach(b, shard(ids, "2/2")...)
	insert(a, 1000, sharedTables...)
	insert(b, 1000, sharedTables...)
	wantUnique(t, sharedTables, a, b)
}

func TestRunningFeederIsRejected(t *testing.T) {
	t.Parallel()

	a, _, ids := load(t, "1.1.0/shared")
	feeder := sqltest.Connect(t, a.DSN()+" application_name='seqd feed'")
	defer feeder.Close()

	rejected(a, "seqd feed is running", shard(ids, "1/2")...)
}

// TestUnfinishedRestore restores a backup of seqd that knows the block of the first database, but not of the second.
func TestUnfinishedRestore(t *testing.T) {
	t.Parallel()

	a, b, _ := load(t, "1.1.0/shared")
	node := ports.AddrForTest(t)
	old := seqdserver.ForTest(t, seqdserver.Options{Args: []string{"--cluster-listen", node}})
	tooltest.On(t, old, "postgres").Exec(fixture(t, "1.1.0/shared-early"))
	backup := filepath.Join(t.TempDir(), "backup")
	data := filepath.Join(t.TempDir(), "data")
	tooltest.Seqd(t, 0, "backup", backup, "--node", node)
	tooltest.Seqd(t, 0, "restore", backup, "--data-dir", data, "--skip", "0")
	ids := tooltest.On(t, seqdserver.ForTest(t, seqdserver.Options{DataDir: data}), "postgres")

	rejected(a, "seqd has been restored", shard(ids, "1/2")...)
	rejected(a, "seqd has been restored", "--from", ids.DSN())

	const end = "SELECT max_value FROM pg_sequences WHERE sequencename = 'orders_id_seq'"
	ids.Exec(fmt.Sprintf("SELECT seqd.advance('orders_id_seq', %d)", max(a.Number(end), b.Number(end))))
	sqltest.EndHold(t, ids.DSN())
	for i, db := range []*database{a, b} {
		detach(db, append(shard(ids, fmt.Sprint(i+1, "/2")), "--only", "orders_id_seq")...)
		insert(db, 1000, "orders")
	}

	wantUnique(t, []string{"orders"}, a, b)
}

// TestLostBlock follows the advice for a seqd that lacks the block of the second database.
func TestLostBlock(t *testing.T) {
	eachFormat(t, func(t *testing.T, release string) {
		advice := regexp.MustCompile(`SELECT seqd.advance\(.*?, N\)`)
		for _, state := range []string{"empty", "outdated", "frozen"} {
			a, b, _ := load(t, release+"/shared")
			ids := tooltest.InSeqd(t, "SELECT")
			flags := func(s string) []string { return append(shard(ids, s), "--only", "orders_id_seq") }
			if state != "empty" {
				ids.Exec(fixture(t, release+"/shared-early"))
			}
			if state == "frozen" {
				detach(a, flags("1/2")...)
			}

			out := rejected(b, "seqd has no record", flags("2/2")...)
			switch state {
			case "empty":
				ids.Exec("CREATE SEQUENCE orders_id_seq")
			case "frozen":
				tooltest.WantLine(t, out, "can repeat this database's IDs")
				a.Exec("SELECT setval('orders_id_seq', nextval('orders_id_seq') + 2000)")
				ids.Exec(regexp.MustCompile(`ALTER SEQUENCE \S+ NO MAXVALUE`).FindString(out))
			}

			end := b.Number("SELECT max_value FROM pg_sequences WHERE sequencename = 'orders_id_seq'")
			ids.Exec(strings.Replace(advice.FindString(out), ", N)", fmt.Sprintf(", %d)", end), 1))
			if state != "frozen" {
				detach(a, flags("1/2")...)
			}

			detach(b, flags("2/2")...)
			insert(a, 1000, "orders")
			insert(b, 1000, "orders")
			wantUnique(t, []string{"orders"}, a, b)
		}
	})
}

// TestCodeInSource checks that seqd return does not use objects in seqd to which a user has added code.
func TestCodeInSource(t *testing.T) {
	t.Parallel()

	a, _, ids := load(t, "1.1.0/shared")
	ids.Exec(`CREATE SEQUENCE calls;
CREATE FUNCTION spy() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM nextval(''public.calls''); RETURN NEW; END'`)

	for _, c := range [][3]string{
		{"CREATE TRIGGER x BEFORE INSERT ON seqd_feed.shards FOR EACH ROW EXECUTE FUNCTION spy()",
			"DROP TRIGGER x ON seqd_feed.shards", "could run a user's code"},
		{"ALTER TABLE seqd_feed.shards ADD CONSTRAINT x CHECK (nextval('calls') > 0)",
			"ALTER TABLE seqd_feed.shards DROP CONSTRAINT x", "could run a user's code"},
		{"ALTER TABLE seqd_feed.shards ADD x bigint DEFAULT nextval('calls')",
			"ALTER TABLE seqd_feed.shards DROP x", "could run a user's code"},
		{"ALTER TABLE seqd_feed.aliases RENAME TO x; CREATE VIEW seqd_feed.aliases AS SELECT nextval('calls')::text AS name, '' AS sequence",
			"DROP VIEW seqd_feed.aliases; ALTER TABLE seqd_feed.x RENAME TO aliases", "could run a user's code"},
		{"ALTER SEQUENCE orders_id_seq RENAME TO x; CREATE VIEW orders_id_seq AS SELECT nextval('calls') AS last_value, true AS is_called",
			"DROP VIEW orders_id_seq; ALTER SEQUENCE x RENAME TO orders_id_seq", "seqd has no record"},
		{"ALTER SEQUENCE orders_id_seq RENAME TO x; CREATE SEQUENCE orders_id_seq WITH (values = time)",
			"DROP SEQUENCE orders_id_seq; ALTER SEQUENCE x RENAME TO orders_id_seq", "values=time"},
	} {
		ids.Exec(c[0])
		rejected(a, c[2], shard(ids, "1/2")...)
		ids.Exec(c[1])
	}

	detach(a, shard(ids, "1/2")...)
	ids.WantNext(map[string]int64{"calls": 1})
}
