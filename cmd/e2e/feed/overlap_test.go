package feed

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
)

const ordersTable = "CREATE TABLE orders (id serial PRIMARY KEY)"

// insertOrders inserts rows, and returns the first new ID.
func insertOrders(t *testing.T, b database, rows int) int {
	t.Helper()
	id, err := strconv.Atoi(run(t, b.dsn(),
		"INSERT INTO orders SELECT FROM generate_series(1, "+strconv.Itoa(rows)+") RETURNING id"))
	must.OK(t, err)
	return id
}

// expectSeparateBlocks checks that the sequences of orders.id have disjoint blocks that begin after the given value.
func expectSeparateBlocks(t *testing.T, after int, databases ...database) {
	t.Helper()

	var blocks [][]int
	for _, b := range databases {
		last, err := strconv.Atoi(run(t, b.dsn(),
			"SELECT seqmax FROM pg_sequence WHERE seqrelid = pg_get_serial_sequence('orders', 'id')::regclass"))
		must.OK(t, err)
		blocks = append(blocks, []int{insertOrders(t, b, 1), last})
	}

	slices.SortFunc(blocks, slices.Compare)
	for _, block := range blocks {
		if block[0] <= after {
			t.Errorf("the remaining ranges %v overlap, or include a used value", blocks)
		}
		after = block[1]
	}
}

// TestOverlapsAreRepairedAndReported starts with the blocks 1 to 300 and 301 to 600, and changes the first database.
func TestOverlapsAreRepairedAndReported(t *testing.T) {
	t.Parallel()

	const shadow = "CREATE TABLE shadow (id bigserial PRIMARY KEY)"
	const swap = "INSERT INTO shadow TABLE orders; SELECT setval('shadow_id_seq', 10); DROP TABLE orders; ALTER TABLE shadow RENAME TO orders"
	for _, c := range []struct {
		name, want string
		steps      []string // seqd feed runs after each one.
	}{
		{"swap", "a new sequence fills the same column", []string{shadow + ";" + swap}},
		{"swap_of_fed_table", "overlapping ranges", []string{shadow, swap}},
		{"bounds", "the bounds of the first were altered",
			[]string{"ALTER SEQUENCE orders_id_seq NO MAXVALUE; SELECT setval('orders_id_seq', 350)"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, b, args := twoBases(t, c.name, ordersTable)
			once(t, args)
			insertOrders(t, a, 10)
			insertOrders(t, b, 10)

			for i, step := range c.steps {
				run(t, a.dsn(), step)
				if i < len(c.steps)-1 {
					once(t, args)
				}
			}

			fails(t, args, c.want)
			once(t, args)
			expectSeparateBlocks(t, 310, a, b)
		})
	}
}

// TestColumnsArePairedThroughSeqd feeds each database separately, so that only seqd knows the other's column.
func TestColumnsArePairedThroughSeqd(t *testing.T) {
	t.Parallel()

	a, b, args := twoBases(t, "separate", ordersTable)
	from := args[slices.Index(args, "--from")+1]
	run(t, b.dsn(), "ALTER SEQUENCE orders_id_seq RENAME TO other")
	once(t, feedArgs(from, a))
	once(t, feedArgs(from, b))
	expectSeparateBlocks(t, 0, a, b)

	seqdserver.RunForTest(t, "return", "--to", b.dsn())
	fails(t, append(args, "--except", "other"), "but it is not managed: excluded by --except")
}

func TestCopiesGetNewBlocks(t *testing.T) {
	t.Parallel()

	a := emptyBase(t, servers(t)[0], "restored")
	source := startSource(t)
	run(t, a.dsn(), ordersTable)
	once(t, feedArgs(source.DSN(), a))
	insertOrders(t, a, 10)
	dump := pgserver.Dump(t, "--clean", "--if-exists", a.dsn())

	restore := func(b database) {
		_, err := pgserver.Run(t, dump, "psql", "-Xq", "-v", "ON_ERROR_STOP=1", b.dsn())
		must.OK(t, err)
	}

	clone := emptyBase(t, servers(t)[1], "restored")
	restore(clone)
	insertOrders(t, clone, 20) // The original must not return these IDs.
	fails(t, feedArgs(source.DSN(), a, clone), "one is a copy of the other")
	expectSeparateBlocks(t, 30, a, clone)

	restore(a)
	once(t, feedArgs(source.DSN(), a))
	expectSeparateBlocks(t, 900, a)
}

func TestColumnsAndRowsThatDoNotCount(t *testing.T) {
	t.Parallel()

	a := emptyBase(t, servers(t)[0], "aside")
	source := startSource(t)
	run(t, a.dsn(), `CREATE TABLE wide (id bigserial PRIMARY KEY); SELECT setval('wide_id_seq', 2147483500);
		CREATE TABLE retired (id int DEFAULT nextval('wide_id_seq'));`+ordersTable+
		"; INSERT INTO orders VALUES (5), (2147483647)")
	once(t, feedArgs(source.DSN(), a))
	run(t, a.dsn(), "INSERT INTO wide SELECT FROM generate_series(1, 200)")

	if id := insertOrders(t, a, 1); id != 6 {
		t.Errorf("after seqd feed, the next ID is %d, want 6", id)
	}

	seqdserver.RunForTest(t, "return", "--to", a.dsn())
	id := insertOrders(t, a, 1)
	got := definitions(t, a)
	if id != 7 || !strings.Contains(got, "orders_id_seq 1 2147483646\n") {
		t.Errorf("after seqd return, the next ID is %d, want 7 and a limit before the placeholder:\n%s", id, got)
	}
}
