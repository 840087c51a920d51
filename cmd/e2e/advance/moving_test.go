package advance

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/e2e/harness/tooltest"
)

// TestMoveToSeqd follows docs/moving.md. Each table has lost its latest rows, and an old invoice is missing too.
func TestMoveToSeqd(t *testing.T) {
	t.Parallel()

	const page = "docs/moving.md"
	code := func(heading string, i int) string { return manual.Code(t, page, heading)[i] }

	shop := tooltest.InPostgres(t, code("The example", 0)+`
INSERT INTO orders SELECT FROM generate_series(1, 500); DELETE FROM orders WHERE id > 480;
INSERT INTO customers SELECT FROM generate_series(1, 70); DELETE FROM customers WHERE id = 70;
INSERT INTO documents SELECT 'doc-' || n, 'acme/2026', n FROM generate_series(1, 900) n; DELETE FROM documents WHERE number IN (17, 900);
INSERT INTO invoice_counters VALUES ('acme/2026', 900)`)

	c := &company{
		t:   t,
		dir: t.TempDir(),
		eu:  shop,
		us:  shop,
		ids: tooltest.InSeqd(t, code("1. Create the sequences", 0)),
	}
	file := c.localize(code("2. Say where the IDs are", 0))
	c.save("ids.yaml", file)

	for _, step := range []string{"3. Preview the move", "4. Stop the applications, and advance"} {
		shown := transcript.FindStringSubmatch(manual.Section(t, page, step))
		out := c.run(c.localize(shown[1]) + " 2>progress")
		must.OK(t, manual.CheckOutput(shown[1], shown[2], out))
	}

	shop.Exec(code("5. Switch to seqd", 0))
	lines := slices.DeleteFunc(strings.Split(file, "\n"), func(line string) bool {
		return strings.Contains(line, "invoice_counters")
	})
	c.save("ids.yaml", strings.Join(lines, "\n"))

	var first [3]int64
	must.OK(t, c.ids.Conn.QueryRow(t.Context(), code("5. Switch to seqd", 1)).Scan(&first[0], &first[1], &first[2]))
	if first != [3]int64{501, 71, 901} {
		t.Errorf("the first IDs are %v", first)
	}

	shop.Exec("INSERT INTO orders VALUES (501); INSERT INTO customers VALUES (71); INSERT INTO documents VALUES ('doc-901', 'acme/2026', 901), ('new', 'acme/2026', NULL)")
	out := c.run("seqd advance ids.yaml --check", "seqd advance ids.yaml")
	if regexp.MustCompile(`warning: \w+:|assigned`).MatchString(out) {
		t.Errorf("after the move:\n%s", out)
	}
}

// TestMoveBack follows the last section of docs/moving.md with every kind of sequence.
func TestMoveBack(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	pg := pgserver.ForTest(t, pgserver.Options{})
	err := pg.InstallKeysExtension()
	if errors.Is(err, pgserver.ErrNoExtensionDir) {
		testskip.Missing(t, testskip.Postgres, err)
	}
	must.OK(t, err)

	shop := tooltest.NewDatabase(t, pg.Port,
		"CREATE TABLE tickets (id bigserial PRIMARY KEY); CREATE TABLE discounts (id bigint PRIMARY KEY)")
	ids := tooltest.InSeqd(t, `CREATE EXTENSION seqd_keys;
CREATE SEQUENCE tickets;
CREATE SEQUENCE events WITH (values = time);
CREATE SEQUENCE coupons WITH (values = shuffled);
CREATE SEQUENCE orders MINVALUE 100000000 MAXVALUE 999999999 WITH (values = shuffled)`)

	ids.Exec("SELECT nextval('orders'), nextval('tickets', 'acme', 'first'), nextval('tickets', 'acme')")
	tooltest.Store(ids, shop, "tickets", "SELECT nextval('tickets') FROM generate_series(1, 10)")
	tooltest.Store(ids, shop, "discounts", "SELECT nextval('coupons') FROM generate_series(1, 10)")
	lastEvent := ids.Number("SELECT nextval('events')")

	code := manual.Code(t, "docs/moving.md", "Moving back to PostgreSQL")
	ids.Exec(manual.Code(t, "docs/time-ordered-and-shuffled.md", "Extending the range")[0])
	ids.Exec(code[0])
	ids.Exec(code[1])

	here := strings.NewReplacer("sudo pg_dump", pgserver.Program(t, "pg_dump"),
		"host=/run/seqd port=5433 dbname=ids user=postgres", ids.DSN(),
		"host=pg1 dbname=shop user=postgres", shop.DSN())
	tooltest.Shell(t, t.TempDir(), []string{here.Replace(code[2])})

	shop.Exec("ALTER TABLE tickets ALTER id SET DEFAULT nextval('ticket_numbers')")
	shop.Exec("ALTER TABLE discounts ALTER id SET DEFAULT nextval('coupons')")
	// No column owns the loaded sequences.
	tooltest.WantLine(t, tooltest.Seqd(t, 1, "doctor", shop.DSN()), "4 findings (4 notes)")

	shop.WantNext(map[string]int64{"ticket_numbers": 11, "coupons": -1, "orders": 1000000000, "events": lastEvent + 1})
	next := shop.Number("SELECT nextval('ticket_numbers', 'acme')")
	repeated := shop.Number("SELECT nextval('ticket_numbers', 'acme', 'first')")
	if next != 3 || repeated != 1 {
		t.Errorf("the key continues with %d, and its first request returns %d", next, repeated)
	}
}
