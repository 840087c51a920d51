package feed

import (
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
)

// warnings runs a command that must succeed, and checks what it prints.
func warnings(t *testing.T, args []string, want ...string) {
	t.Helper()

	out, err := seqdserver.Cmd(t.Context(), args...).CombinedOutput()
	must.OK(t, err)

	for _, text := range want {
		if !strings.Contains(string(out), text) {
			t.Errorf("the output lacks %q:\n%s", text, out)
		}
	}
}

func TestPlaceholdersAndGapsAreReported(t *testing.T) {
	t.Parallel()

	a, b, args := twoBases(t, "gaps", ordersTable+
		"; CREATE TABLE imported (id serial PRIMARY KEY); CREATE TABLE passed (id serial PRIMARY KEY); CREATE TABLE low (id serial PRIMARY KEY)")
	run(t, a.dsn(), "INSERT INTO orders VALUES (50), (999999999); INSERT INTO imported VALUES (5000001); INSERT INTO passed VALUES (99999); INSERT INTO low VALUES (99999)")
	run(t, b.dsn(), "SELECT setval('passed_id_seq', 200000)")
	warnings(t, append(args, "--once"), "contains 999999999 after a large gap",
		"skips the gap and continues after 5000001")

	const next = "SELECT concat_ws(' ', nextval('orders_id_seq'), nextval('imported_id_seq'), nextval('passed_id_seq'), nextval('low_id_seq'))"
	if got := run(t, a.dsn(), next); got != "51 5000002 200001 1" {
		t.Errorf("after seqd feed, the next values are %s", got)
	}

	note := run(t, a.dsn(), "SELECT obj_description('low_id_seq'::regclass)")
	if !strings.Contains(note, `"ends":2147483647`) {
		t.Errorf("the placeholder would reduce the size of later blocks: %s", note)
	}

	warnings(t, []string{"return", "--to", a.dsn()}, "will end at 999999998", "contains 99999 after a large gap")
	if got := run(t, a.dsn(), next); got != "52 5000003 200002 100000" {
		t.Errorf("after seqd return, the next values are %s", got)
	}
}

func TestUnverifiedColumnPreventsFirstBlock(t *testing.T) {
	t.Parallel()
	_, _, args := twoBases(t, "unverified",
		"CREATE SEQUENCE s; CREATE TABLE t (id bigint PRIMARY KEY DEFAULT 1024 | nextval('s')); INSERT INTO t VALUES (1025)")
	fails(t, args, "column public.t.id was not checked")
	warnings(t, append(args, "--once", "--only", "s"), "column public.t.id was not checked")
}

func TestBlocksMustFitConstraints(t *testing.T) {
	t.Parallel()

	a, b, args := twoBases(t, "constraints", `
		CREATE TABLE parted (id bigserial PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE p1 PARTITION OF parted FOR VALUES FROM (1) TO (400);
		CREATE SEQUENCE down INCREMENT -1; CREATE TABLE checked (id bigint PRIMARY KEY DEFAULT nextval('down') CHECK (id > -300));
		CREATE TABLE fits (id bigserial PRIMARY KEY) PARTITION BY RANGE (id);
		CREATE TABLE f1 PARTITION OF fits FOR VALUES FROM (1) TO (400); CREATE TABLE f2 PARTITION OF fits FOR VALUES FROM (400) TO (601);
		CREATE TABLE archive (id bigint PRIMARY KEY DEFAULT nextval('fits_id_seq') CHECK (id < 1))`)

	run(t, a.dsn(), "CREATE TABLE no_jump (id bigserial PRIMARY KEY CHECK (id < 100))")
	const next = "SELECT concat_ws(' ', nextval('parted_id_seq'), nextval('down'), nextval('fits_id_seq'))"
	for _, mode := range []string{"--dry-run", "--once"} {
		warnings(t, append(args, mode), "public.parted.id, because 400 is outside the partition bounds",
			"public.checked.id, because -301 is outside CHECK constraint", "public.no_jump.id, because 100 is outside")
	}

	if got := run(t, b.dsn(), next); got != "1 -1 301" {
		t.Errorf("the next values are %s, want a jump only in the last", got)
	}

	await(t, a, "SELECT seqmax = 300 FROM pg_sequence WHERE seqrelid = 'no_jump_id_seq'::regclass")

	run(t, a.dsn(), "SELECT setval('fits_id_seq', 290)")
	for _, mode := range []string{"--dry-run", "--once"} {
		warnings(t, append(args, mode), "inserts will fail within the new block",
			"public.fits.id, because 601 is outside")
	}
}

func TestUntrustedIDsInABlock(t *testing.T) {
	t.Parallel()

	a := emptyBase(t, servers(t)[0], "untrusted_ids")
	source := startSource(t)
	args := feedArgs(source.DSN(), a)

	run(t, a.dsn(), `DROP ROLE IF EXISTS borrower; CREATE ROLE borrower; CREATE SEQUENCE s;
		CREATE FUNCTION f() RETURNS bigint SECURITY DEFINER LANGUAGE sql AS $$ SELECT nextval('public.s') $$;
		CREATE TABLE t (id bigint PRIMARY KEY DEFAULT f()); ALTER TABLE t OWNER TO borrower; INSERT INTO t VALUES (50)`)

	fails(t, args, "grant that role USAGE")
	run(t, a.dsn(), "GRANT USAGE ON s TO borrower")
	once(t, args)

	if got := run(t, a.dsn(), "INSERT INTO t DEFAULT VALUES RETURNING id"); got != "51" {
		t.Errorf("the next ID is %s, want 51", got)
	}

	// A managed sequence gets its next block even so, because any role could otherwise stop it.
	run(t, a.dsn(), "REVOKE USAGE ON s FROM borrower; INSERT INTO t VALUES (400); SELECT setval('s', 340)")
	fails(t, args, "a new block contains IDs")
	await(t, a, "SELECT seqmax > 400 FROM pg_sequence")
}

func TestNewTableWhileADatabaseIsDown(t *testing.T) {
	t.Parallel()

	a, b, args := twoBases(t, "one_down", "CREATE SEQUENCE old")
	withMissing := slices.Concat(args, []string{"--to", a.DSN("no_such_database")})
	fails(t, withMissing, "another database is unavailable")
	once(t, args)
	run(t, a.dsn(), ordersTable)
	run(t, b.dsn(), ordersTable)
	fails(t, withMissing, "1 of 3 databases could not be read")
	expectSeparateBlocks(t, 0, a, b)
}

// TestReturnPassesOtherBlocks detaches sequences whose values no column shows, while another database has later blocks.
func TestReturnPassesOtherBlocks(t *testing.T) {
	t.Parallel()

	a, b, args := twoBases(t, "unowned", ordersTable+`; CREATE SEQUENCE up; CREATE SEQUENCE down INCREMENT -1;
		CREATE SEQUENCE pooled INCREMENT 50; CREATE SEQUENCE blind; CREATE SEQUENCE elsewhere`)
	once(t, args)
	from := args[slices.Index(args, "--from")+1]
	const risk = "the sequence may repeat them"
	warnings(t, []string{"return", "--to", a.dsn(), "--only", "blind"}, risk)
	warnings(t, []string{"return", "--to", a.dsn(), "--only", "elsewhere", "--from", startSource(t).DSN()}, risk)

	for _, safe := range [][]string{{"--to", a.dsn(), "--only", "orders_id_seq"}, {"--to", a.dsn(), "--from", from}, {
		"--to", b.dsn(), "--only", "up", "--from", from,
	}} {
		out, err := seqdserver.Cmd(t.Context(), append([]string{"return"}, safe...)...).CombinedOutput()
		if err != nil || strings.Contains(string(out), "WARN") {
			t.Errorf("seqd return %v: %v\n%s", safe, err, out)
		}
	}

	// Hibernate turns the value v of a pooled sequence into the IDs v-49 to v, or v to v+49.
	last := run(t, b.dsn(), "SELECT max_value FROM pg_sequences WHERE sequencename = 'pooled'")
	next := "SELECT concat_ws(' ', nextval('orders_id_seq'), nextval('up') > 600, nextval('down') < -600, nextval('pooled') - 49 > " + last + ")"
	if got := run(t, a.dsn(), next); got != "1 t t t" {
		t.Errorf("%s returned %s", next, got)
	}
	if got := run(t, b.dsn(), "SELECT nextval('up')"); got != "301" {
		t.Errorf("the sequence with the last block continues at %s, want 301", got)
	}
}
