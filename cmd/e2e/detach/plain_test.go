package detach

import (
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/tooltest"
)

func TestSharedSequenceNeedsShards(t *testing.T) {
	eachFormat(t, func(t *testing.T, release string) {
		a, b, ids := load(t, release+"/shared")
		for _, db := range []*database{a, b} {
			tooltest.WantLine(t, rejected(db, "to another database", "--from", ids.DSN()), "--shard K/N")
			rejected(db, "to another database", "--from", ids.DSN(), "--only", "u")
		}

		// The second database is no longer in use.
		next := a.Number("SELECT nextval('u')") + 1
		detach(a, "--shard", "1/1")
		a.WantNext(map[string]int64{"u": next})
		if got := definitions(a); got != sharedDefinitions {
			t.Errorf("seqd return did not restore the bounds, start and comment:\n%s", got)
		}
	})
}

// The database with the first block has no sign of the others.
func TestUnknownDatabasesAreRejected(t *testing.T) {
	eachFormat(t, func(t *testing.T, release string) {
		a, _, _ := load(t, release+"/shared")
		rejected(a, "pass that server as --from", "--only", "u")
		rejected(a, "pass that server as --from", "--only", "u", "--from", tooltest.InSeqd(t, "SELECT").DSN())
	})
}

// After seqd's records have expired, only the comment can show that there are other databases.
func TestGapNeedsShards(t *testing.T) {
	t.Parallel()

	a, b, ids := load(t, "1.1.0/shared")
	ids.Exec("DELETE FROM seqd_feed.blocks")
	rejected(a, "skipped the values 301 to 600", "--from", ids.DSN())
	rejected(a, "skipped the values -603 to -1204", "--from", ids.DSN(), "--only", "down_id_seq")
	rejected(b, "skipped the values 1 to 300", "--from", ids.DSN(), "--only", "u")
}

// A physical copy has the same system identifier and OIDs as its original. The copy's records are the same as after a
// restart, so only the original is known to share its sequence.
func TestCloneNeedsShards(t *testing.T) {
	t.Parallel()

	a, b, ids := load(t, "1.1.0/cloned")
	rejected(a, "to another database", "--from", ids.DSN())
	detach(b, "--from", ids.DSN())
	rejected(a, "must stay within its block", shard(ids, "2/2")...)

	// The original's record is newer than the copy's server, so the two have run at the same time.
	_, b, ids = load(t, "1.1.0/cloned")
	ids.Exec("UPDATE seqd_feed.blocks SET taken = taken + interval '7 days' WHERE first = 1")
	rejected(b, "to another database", "--from", ids.DSN())
}

// A restarted server resembles a physical copy, and seqd has a record from before the restart.
func TestDatabaseFedAlone(t *testing.T) {
	eachFormat(t, func(t *testing.T, release string) {
		ids := tooltest.InSeqd(t, fixture(t, release+"/alone-seqd"))
		if n := ids.Number("SELECT count(*) FROM seqd_feed.blocks"); n != 2 {
			t.Fatalf("the fixture has %d records, want 2", n)
		}

		for _, flags := range [][]string{{"--shard", "1/1"}, {"--from", ids.DSN()}} {
			db := tooltest.InPostgres(t, fixture(t, release+"/alone-a"))
			next := db.Number("SELECT nextval('orders_id_seq')") + 1
			wantNoWarning(t, detach(db, flags...))

			db.WantNext(map[string]int64{"orders_id_seq": next})
			db.WantNext(map[string]int64{"orders_id_seq": next + 1})
			if got := definitions(db); got != "orders_id_seq 1 9223372036854775807 1" {
				t.Errorf("wrong definition after seqd return %v: %s", flags, got)
			}
		}
	})
}

func TestPlaceholdersAndGaps(t *testing.T) {
	t.Parallel()

	db := tooltest.InPostgres(t, fixture(t, "1.1.0/gaps-a"))
	insert(db, 200, "wide")
	out := detach(db, "--shard", "1/1")
	tooltest.WantLine(t, out, "will end at 999999998")
	tooltest.WantLine(t, out, "contains 99999 after a large gap")
	db.WantNext(map[string]int64{
		"orders_id_seq": 51, "imported_id_seq": 5000002, "passed_id_seq": 200001, "low_id_seq": 100000,
		"top_id_seq": 6, "wide_id_seq": 2147483701,
	})
	tooltest.WantLine(t, definitions(db), "top_id_seq 1 2147483646")
}

// TestReplicatedRows has rows from the later block of a database that is no longer in use.
func TestReplicatedRows(t *testing.T) {
	t.Parallel()

	a, _, _ := load(t, "1.1.0/unowned")
	a.Exec("INSERT INTO orders VALUES (450)")
	wantNoWarning(t, detach(a, "--shard", "1/1", "--only", "orders_id_seq"))
	a.WantNext(map[string]int64{"orders_id_seq": 451})
}

// TestReturnPassesOtherBlocks detaches sequences after another database has used later blocks. That database's records
// have expired, but it may still be running.
func TestReturnPassesOtherBlocks(t *testing.T) {
	t.Parallel()

	a, b, ids := load(t, "1.1.0/unowned")
	const risk = "the sequence may repeat them"
	tooltest.WantLine(t, detach(a, "--only", "blind", "--shard", "1/1"), risk)
	tooltest.WantLine(t, detach(a, "--only", "elsewhere", "--shard", "1/1"), risk)

	ids.Exec("DELETE FROM seqd_feed.blocks WHERE abs(first) > 1")
	wantNoWarning(t, detach(a, "--from", ids.DSN()))

	// Hibernate turns the value v of a pooled sequence into the IDs v-49 to v, or v to v+49.
	last := b.Rows("SELECT max_value FROM pg_sequences WHERE sequencename = 'pooled'").First()
	next := "SELECT concat_ws(' ', nextval('orders_id_seq') > 600, nextval('up') > 600, nextval('down') < -600, nextval('pooled') - 49 > " + last + ")"
	if got := a.Rows(next).First(); got != "t t t t" {
		t.Errorf("%s returned %s", next, got)
	}

	// The sequence with the last block continues in it.
	_, b, ids = load(t, "1.1.0/unowned")
	ids.Exec("DELETE FROM seqd_feed.blocks WHERE abs(first) = 1")
	wantNoWarning(t, detach(b, "--only", "up", "--from", ids.DSN()))
	b.WantNext(map[string]int64{"up": 301})
}

// TestNoValuesAfterOtherBlocks follows the hint for a sequence that cannot continue after the last block.
func TestNoValuesAfterOtherBlocks(t *testing.T) {
	t.Parallel()

	a, _, ids := load(t, "1.1.0/shared")
	a.Exec("ALTER TABLE orders ALTER id TYPE int") // Only the column limits this sequence.
	ids.Exec("DELETE FROM seqd_feed.blocks")

	for _, name := range []string{`"Order Items_id_seq"`, "orders_id_seq"} {
		ids.Exec("SELECT setval('" + name + "', 3000000000)")
		rejected(a, "pass --shard 1/1 without --from", "--from", ids.DSN(), "--only", name)
		detach(a, "--shard", "1/1", "--only", name)
	}

	insert(a, 10, `"Order Items"`, "orders")
}

// TestLostComments detaches a sequence whose comment was removed, and a copied one that never had a comment.
func TestLostComments(t *testing.T) {
	t.Parallel()

	a, b, ids := load(t, "1.1.0/rebuilt")
	a.Exec("COMMENT ON SEQUENCE u_id_seq IS NULL")
	tooltest.WantLine(t, rejected(a, "no matching sequence", "--only", "u_id_seq"), "may have been managed")

	detach(a, shard(ids, "1/2")...)
	detach(b, shard(ids, "2/2")...)
	for _, db := range []*database{a, b} {
		if got := withoutStart(definitions(db)); !strings.HasSuffix(got, "\nu_id_seq 1 9223372036854775807") {
			t.Errorf("wrong definitions after seqd return:\n%s", got)
		}
		insert(db, 1000, "u")
	}

	wantUnique(t, []string{"u"}, a, b)
}
