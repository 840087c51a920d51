package detach

import (
	"math"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/tooltest"
)

// A copy of a fed schema cannot become the same shard as its original, so the advice of seqd sync is to copy it again.
func TestCutoverOfAShard(t *testing.T) {
	t.Parallel()

	a, b, ids := load(t, "1.1.0/shared")
	copySchema := func() *database {
		schema, err := pgserver.Run(t, "", "pg_dump", "--schema-only", a.DSN())
		must.OK(t, err)
		next := tooltest.InPostgres(t, "SELECT")
		_, err = pgserver.Run(t, schema, "psql", "-Xq", "-v", "ON_ERROR_STOP=1", next.DSN())
		must.OK(t, err)
		return next
	}

	const advice = "detach only the source, and then copy the schema again"
	early := copySchema()
	tooltest.WantLine(t, tooltest.Sync(a, early, 1), "failed", "public.orders_id_seq", advice)
	detach(a, shard(ids, "1/2")...)
	detach(b, shard(ids, "2/2")...)
	tooltest.WantLine(t, tooltest.Sync(a, early, 1), "failed", "public.orders_id_seq", advice)

	insert(a, 100, sharedTables...)
	next := copySchema()
	tooltest.Sync(a, next, 0)
	insert(next, 1000, sharedTables...)
	insert(b, 1000, sharedTables...)
	wantUnique(t, sharedTables, a, b, next)
}

// The blocks have reached the limit of an integer key, so no value is left for a shard. seqd doctor --widen therefore
// cannot wait for seqd return.
func TestWidenBeforeDetaching(t *testing.T) {
	t.Parallel()

	a, _, ids := load(t, "1.1.0/shared")
	a.Exec("ALTER TABLE t ALTER id TYPE integer; ALTER SEQUENCE u AS integer")
	ids.Exec("SELECT setval('t_id_seq', 2147483647)")
	flags := append(shard(ids, "1/2"), "--only", "u")
	rejected(a, "cannot detach sequence", flags...)

	_, err := pgserver.Run(t, tooltest.Seqd(t, 0, "doctor", "--widen", "u", a.DSN()), "psql", "-Xq", a.DSN())
	must.OK(t, err)
	if last := a.Number("SELECT seqmax FROM pg_sequence WHERE seqrelid = 'u'::regclass"); last != 300 {
		t.Errorf("the script has moved the end of the block to %d", last)
	}

	detach(a, flags...)
	if id := a.Number("INSERT INTO t DEFAULT VALUES RETURNING id"); id <= math.MaxInt32 {
		t.Errorf("the shard continues at %d, which can be in another database's block", id)
	}
}
